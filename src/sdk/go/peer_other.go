// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package novakms

import (
	"errors"
	"net"
)

// peerUID lets an application compile on its developer's other machine.
func peerUID(*net.UnixConn) (int, error) {
	return -1, errors.New("the agent runs on Linux only")
}
