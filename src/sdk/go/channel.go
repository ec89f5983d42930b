// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	pb "novakms/novakmsv1"
)

const (
	defaultTimeout  = 10 * time.Second
	messageBytesMax = 4 << 20
	probeLifetime   = 100 * time.Millisecond
)

// agentSocket is where the agent listens.
type agentSocket struct {
	path    string
	mutex   sync.Mutex
	foundAt time.Time // When probe last found the agent. Under mutex.
}

func (s *agentSocket) channel() (*grpc.ClientConn, error) {
	// An agent is back within moments, and trying its socket costs next to nothing.
	pauses := backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 2, MaxDelay: 250 * time.Millisecond}
	return grpc.NewClient("passthrough:///localhost",
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return s.dial() }),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: pauses, MinConnectTimeout: defaultTimeout}),
		grpc.WithDefaultCallOptions(grpc.WaitForReady(true), grpc.MaxCallSendMsgSize(messageBytesMax)),
		grpc.WithUnaryInterceptor(s.call))
}

// dial connects, which never waits on a Unix socket, and refuses another user's listener.
func (s *agentSocket) dial() (net.Conn, error) {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Net: "unix", Name: s.path})
	if err != nil {
		return nil, s.noAgent(err)
	}
	uid, err := peerUID(conn)
	if err == nil && (uid == 0 || uid == os.Geteuid()) {
		return conn, nil
	}
	conn.Close()
	if err != nil {
		return nil, s.noAgent(err)
	}
	return nil, &Error{Code: codes.PermissionDenied, Message: fmt.Sprintf(
		"%s belongs to user %d, who is neither this user nor root: "+
			"set NOVAKMS_SOCKET to the socket of your own novakms-agent", s.path, uid)}
}

// probe says why there is no agent. A burst of first calls shares one, or it would fill the backlog.
func (s *agentSocket) probe() error {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if time.Since(s.foundAt) < probeLifetime {
		return nil
	}
	conn, err := s.dial()
	if err == nil {
		conn.Close()
		s.foundAt = time.Now()
	}
	return err
}

func (s *agentSocket) noAgent(why error) error {
	if dialing, ok := why.(*net.OpError); ok {
		why = dialing.Err
	}
	return &Error{Code: codes.Unavailable, Message: fmt.Sprintf(
		"no agent answers at %s (%v): start this program as `novakms-agent [OPTIONS] -- COMMAND`", s.path, why)}
}

// call stands around every call of the stub: it sees to a deadline, and makes an *Error of a failure.
func (s *agentSocket) call(ctx context.Context, method string, request, response any,
	channel *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, defaultTimeout)
		defer cancel()
	}
	// Calls wait for the connection, but not for an agent that is not there.
	if state := channel.GetState(); state != connectivity.Ready && state != connectivity.Shutdown {
		if err := s.probe(); err != nil {
			return err
		}
	}
	var agent peer.Peer
	var trailers metadata.MD
	options = append([]grpc.CallOption{grpc.Peer(&agent), grpc.Trailer(&trailers)}, options...)
	err := invoke(ctx, method, request, response, channel, options...)
	if err == nil {
		return nil
	}
	e := errorOf(err, isWrite(request) && agent.Addr != nil, len(trailers) > 0)
	if e.Code == codes.FailedPrecondition && comparesVersion(request) {
		e.kind = conditionFailed
	}
	return e
}

func comparesVersion(request any) bool {
	conditional, ok := request.(interface{ GetCondition() pb.Condition })
	return ok && conditional.GetCondition() == pb.Condition_CONDITION_VERSION
}

func isWrite(request any) bool {
	switch request.(type) {
	case *pb.PutRequest, *pb.DeleteRequest, *pb.BatchPutRequest, *pb.PutIfRequest, *pb.DeleteIfRequest:
		return true
	}
	return false
}
