// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package novakms

import (
	"errors"
	"net"
)

// peerUID is a placeholder that lets applications compile on other systems.
func peerUID(*net.UnixConn) (int, error) {
	return -1, errors.New("the agent runs on Linux only")
}
