// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"net"
	"syscall"
	"unsafe"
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

// readNow and writeNow transfer at least one byte on a non-blocking socket, or fail with syscall.EAGAIN. A count
// of 0 is the end of file. data must not be empty.
func readNow(fd uintptr, data []byte) (int, error)  { return transfer(syscall.SYS_READ, fd, data) }
func writeNow(fd uintptr, data []byte) (int, error) { return transfer(syscall.SYS_WRITE, fd, data) }

// transfer does not tell the scheduler about a system call that cannot block. syscall.Read does, which wakes
// the runtime's monitor thread for every call of a program that is otherwise idle.
func transfer(number, fd uintptr, data []byte) (int, error) {
	for {
		count, _, errno := syscall.RawSyscall(number, fd, uintptr(unsafe.Pointer(&data[0])), uintptr(len(data)))
		if errno == 0 {
			return int(count), nil
		}
		if errno != syscall.EINTR {
			return 0, errno
		}
	}
}
