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

	pb "novakms/novakmsv1"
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

// connect returns a connection and the user who listens. It refuses another user's listener.
func (s *agentSocket) connect() (*net.UnixConn, int, error) {
	if len(s.path) > pathBytesMax {
		return nil, 0, s.impossiblePath(fmt.Sprintf("the path is longer than %d bytes", pathBytesMax))
	}
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Net: "unix", Name: s.path})
	if err != nil {
		return nil, 0, s.connectError(err)
	}
	uid, err := peerUID(conn)
	if err != nil {
		conn.Close()
		return nil, 0, s.connectError(err)
	}
	if uid != 0 && uid != os.Geteuid() {
		conn.Close()
		return nil, 0, errorf(codes.PermissionDenied,
			"%s belongs to user %d, who is neither this user nor root: %s", s.path, uid, useOwnSocket)
	}
	return conn, uid, nil
}

// awaitRead runs read, which blocks on conn. If ctx is done first, it closes conn and returns an error.
func (s *agentSocket) awaitRead(ctx context.Context, conn net.Conn, read func()) error {
	done := make(chan struct{})
	go func() {
		read()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		conn.Close()
		return s.notAccepted(ctx)
	}
}

// dialFrames returns a connection on which the agent has acknowledged a ping. It returns neither a connection
// nor an error if the agent responds in HTTP/2, or closes the connection without a frame.
func (s *agentSocket) dialFrames(ctx context.Context) (*frameConn, error) {
	ping := pingFrame()
	conn, uid, err := s.connect()
	if err != nil {
		return nil, err
	}
	conn.Write(ping) // At once: agents up to 0.4.0 choose gRPC after 10 ms. The read reports a failure.
	var header *pb.FrameHeader
	if err := s.awaitRead(ctx, conn, func() { header = readHeader(conn) }); err != nil {
		return nil, err
	}
	if raw, err := conn.SyscallConn(); err == nil && header.GetPing().GetAck() {
		return newFrameConn(conn, raw), nil
	}
	conn.Close()
	if header == nil {
		return nil, nil
	}
	return nil, s.declined(uid, header.GetGoaway().GetReason())
}

// dial returns a connection that the agent has accepted for gRPC. It reads the agent's first frames, because
// gRPC would reconnect until the deadline to an agent that declines connections, and not report the reason.
func (s *agentSocket) dial(ctx context.Context, _ string) (net.Conn, error) {
	conn, uid, err := s.connect()
	if err != nil {
		return nil, err
	}
	greeting, size := make([]byte, greetingBytesMax), 0
	if err := s.awaitRead(ctx, conn, func() { size, _ = io.ReadAtLeast(conn, greeting, 1) }); err != nil {
		return nil, err
	}
	if reason, hasGoaway := goawayText(greeting[:size]); size == 0 || hasGoaway {
		conn.Close()
		return nil, s.declined(uid, reason)
	}
	return greetedConn{conn, io.MultiReader(bytes.NewReader(greeting[:size]), conn)}, nil
}

// declined is the error of a connection that the agent closed before the first call. reason may be empty.
func (s *agentSocket) declined(agentUID int, reason string) error {
	if agentUID != os.Geteuid() {
		return s.wrongUser(fmt.Sprintf("the agent runs as user %d", agentUID))
	}
	if reason == "" {
		reason = "it may be stopping, or have too many connections"
	}
	return errorf(codes.Unavailable,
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
