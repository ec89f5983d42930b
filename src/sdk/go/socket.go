// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	probeLifetime    = 100 * time.Millisecond
	pathBytesMax     = 107 // Of sun_path, without its NUL.
	greetingBytesMax = 1024
	frameHeadBytes   = 9 // RFC 9113, 4.1: three bytes of length, then the type.
	goawayType       = 7
	goawayTextAt     = frameHeadBytes + 8

	useOwnSocket = "set NOVAKMS_SOCKET to the socket of your own novakms-agent"
)

// agentSocket connects to the agent, and explains why that failed.
type agentSocket struct {
	refusesSelectors bool // Set by Connect before the first call.

	path    string
	probing chan struct{} // A mutex that a context can stop waiting for.
	foundAt time.Time     // When probe last found the agent. Under probing.
}

func newAgentSocket(path string) *agentSocket {
	return &agentSocket{path: path, probing: make(chan struct{}, 1)}
}

// greetedConn is a connection whose first bytes, which dial has read, are read again.
type greetedConn struct {
	net.Conn
	input io.Reader
}

func (c greetedConn) Read(into []byte) (int, error) { return c.input.Read(into) }

// dial returns a connection that the agent has accepted. It refuses another user's listener.
func (s *agentSocket) dial(ctx context.Context, _ string) (net.Conn, error) {
	if len(s.path) > pathBytesMax {
		return nil, s.impossiblePath(fmt.Sprintf("the path is longer than %d bytes", pathBytesMax))
	}
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Net: "unix", Name: s.path})
	if err != nil {
		return nil, s.connectError(err)
	}
	greeting, err := s.greeting(ctx, conn)
	if err != nil {
		conn.Close()
		return nil, err
	}
	return greetedConn{conn, io.MultiReader(bytes.NewReader(greeting), conn)}, nil
}

// greeting returns the agent's first frames. gRPC would reconnect until the deadline to an agent that
// declines connections, and would not report the reason.
func (s *agentSocket) greeting(ctx context.Context, conn *net.UnixConn) ([]byte, error) {
	uid, err := peerUID(conn)
	if err != nil {
		return nil, s.connectError(err)
	}
	if uid != 0 && uid != os.Geteuid() {
		return nil, errorf(codes.PermissionDenied, "%s belongs to user %d, who is neither this user nor root: %s",
			s.path, uid, useOwnSocket)
	}
	read := make(chan []byte, 1)
	go func() { // Returns at the latest when dial closes the connection.
		buffer := make([]byte, greetingBytesMax)
		n, _ := io.ReadAtLeast(conn, buffer, 1)
		read <- buffer[:n]
	}()
	var greeting []byte
	select {
	case greeting = <-read:
	case <-ctx.Done():
		return nil, s.notAccepted(ctx)
	}
	reason, hasGoaway := goawayText(greeting)
	if len(greeting) > 0 && !hasGoaway {
		return greeting, nil
	}
	if uid != os.Geteuid() {
		return nil, s.wrongUser(fmt.Sprintf("the agent runs as user %d", uid))
	}
	if reason == "" {
		reason = "it may be stopping, or have too many connections"
	}
	return nil, errorf(codes.Unavailable,
		"novakms-agent at %s closed the connection before the call was sent (%s)", s.path, reason)
}

func goawayText(frames []byte) (text string, found bool) {
	for len(frames) >= frameHeadBytes {
		end := frameHeadBytes + int(frames[0])<<16 + int(frames[1])<<8 + int(frames[2])
		if end > len(frames) {
			break
		}
		if frames[3] == goawayType && end >= goawayTextAt {
			return string(frames[goawayTextAt:end]), true
		}
		frames = frames[end:]
	}
	return "", false
}

// probe returns the reason if no connection can be made. Concurrent calls share one probe, so that
// they do not fill the listen backlog.
func (s *agentSocket) probe(ctx context.Context) error {
	select {
	case s.probing <- struct{}{}:
		defer func() { <-s.probing }()
	case <-ctx.Done():
		return s.notAccepted(ctx)
	}
	if time.Since(s.foundAt) < probeLifetime {
		return nil
	}
	conn, err := s.dial(ctx, "")
	if err == nil {
		conn.Close()
		s.foundAt = time.Now()
	}
	return err
}

// notAccepted is the error of a call whose context is done before there is a connection.
func (s *agentSocket) notAccepted(ctx context.Context) error {
	return errorf(status.FromContextError(ctx.Err()).Code(), "the call was not sent to %s (%v)", s.path, ctx.Err())
}

func (s *agentSocket) connectError(err error) error {
	var errno syscall.Errno
	if errors.As(err, &errno) {
		err = errno
	}
	switch errno {
	case syscall.ENOENT, syscall.ECONNREFUSED:
		return errorf(codes.Unavailable,
			"no agent answers at %s (%v): start this program as `novakms-agent [OPTIONS] -- COMMAND`", s.path, err)
	case syscall.EACCES, syscall.EPERM:
		return s.wrongUser(err.Error())
	case syscall.ENOTDIR, syscall.ELOOP, syscall.EPROTOTYPE:
		return s.impossiblePath(err.Error())
	case syscall.EAGAIN:
		err = errors.New("too many connections wait for the agent to accept them")
	}
	return errorf(codes.Unavailable, "cannot connect to %s (%v)", s.path, err)
}

func (s *agentSocket) wrongUser(why string) error {
	return errorf(codes.PermissionDenied, "this process runs as user %d and may not use %s (%s): "+
		"novakms-agent serves only its own user and root, so start it as this user", os.Geteuid(), s.path, why)
}

func (s *agentSocket) impossiblePath(why string) error {
	return errorf(codes.InvalidArgument, "%s cannot be a socket (%s): %s", s.path, why, useOwnSocket)
}
