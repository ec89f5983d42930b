// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package novakms

import (
	"errors"
	"net"
)

// These placeholders let applications compile on other systems.

var errNotLinux = errors.New("the agent runs on Linux only")

func peerUID(*net.UnixConn) (int, error)    { return -1, errNotLinux }
func readNow(uintptr, []byte) (int, error)  { return 0, errNotLinux }
func writeNow(uintptr, []byte) (int, error) { return 0, errNotLinux }
