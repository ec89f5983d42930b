// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"net"
	"syscall"
)

// peerUID asks the kernel which user listens at the other end.
func peerUID(conn *net.UnixConn) (int, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return -1, err
	}
	var peer *syscall.Ucred
	ask := func(fd uintptr) {
		peer, err = syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	}
	if failed := raw.Control(ask); failed != nil {
		return -1, failed
	}
	if err != nil {
		return -1, err
	}
	return int(peer.Uid), nil
}
