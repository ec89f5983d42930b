// SPDX-License-Identifier: Apache-2.0

package novakms

// This file carries calls to agents of release 0.2.0 or earlier, which serve only gRPC.

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "novakms/novakmsv1"
)

// refusals are grpc-go's messages for a stream that the agent did not process: REFUSED_STREAM, or a stream
// after the last one of a GOAWAY. It has no other way to tell. Any other message means an unknown outcome.
var refusals = map[string]bool{
	"stream terminated by RST_STREAM with error code: REFUSED_STREAM":  true,
	"the stream is rejected because server is draining the connection": true,
	"the connection is draining":                                       true,
}

func (s *agentSocket) newGRPC() (*grpc.ClientConn, error) {
	// An agent restarts quickly, and connecting to its socket is cheap.
	pauses := backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 2, MaxDelay: 250 * time.Millisecond}
	return grpc.NewClient("passthrough:///localhost",
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(s.dial),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: pauses, MinConnectTimeout: defaultTimeout}),
		// Without fixed windows, gRPC estimates the bandwidth with a PING after nearly every response.
		grpc.WithInitialWindowSize(messageBytesMax),
		grpc.WithInitialConnWindowSize(messageBytesMax))
}

// awaitConnection waits for gRPC to connect, but only while an agent accepts connections.
func (s *agentSocket) awaitConnection(ctx context.Context, channel *grpc.ClientConn) error {
	for {
		state := channel.GetState()
		if state == connectivity.Ready || state == connectivity.Shutdown {
			return nil
		}
		if ctx.Err() != nil {
			return s.notAccepted(ctx)
		}
		if err := s.probe(ctx); err != nil {
			return err
		}
		channel.Connect()
		untilNextProbe, cancel := context.WithTimeout(ctx, probeLifetime)
		channel.WaitForStateChange(untilNextProbe, state)
		cancel()
	}
}

// callGRPC returns nil, an *Error, or why the connection was lost. ctx has the call's deadline.
func (s *agentSocket) callGRPC(ctx context.Context, channel *grpc.ClientConn, call *call) error {
	if err := s.awaitConnection(ctx, channel); err != nil {
		return err
	}
	var agent peer.Peer // Stays empty if the call never had a stream.
	var trailers metadata.MD
	err := channel.Invoke(ctx, call.method, call.request, call.response, grpc.Peer(&agent), grpc.Trailer(&trailers))
	if err == nil {
		return nil
	}
	if sent, ok := agentStatus(err, trailers); ok {
		var details *pb.ErrorDetails
		for _, detail := range sent.Details() {
			if found, ok := detail.(*pb.ErrorDetails); ok {
				details = found
			}
		}
		return call.refusal(sent.Code(), sent.Message(), details)
	}
	local := status.Convert(err)
	isCancelled := ctx.Err() != nil || channel.GetState() == connectivity.Shutdown
	call.wasSent = agent.Addr != nil && !refusals[local.Message()]
	if local.Code() == codes.Unavailable && !isCancelled {
		return errors.New(local.Message())
	}
	return transportError(local, isCancelled, isWrite(call.method) && call.wasSent)
}

// agentStatus returns the status of err if the agent sent it. gRPC makes up statuses with the same codes,
// which say nothing about a write. The agent's errors are Trailers-Only, so they include the content type.
func agentStatus(err error, trailers metadata.MD) (*status.Status, bool) {
	sent, isStatus := status.FromError(err)
	types := trailers.Get("content-type")
	if !isStatus || len(types) != 1 || types[0] != "application/grpc" {
		return nil, false
	}
	for _, details := range trailers.Get("grpc-status-details-bin") {
		if proto.Unmarshal([]byte(details), sent.Proto()) != nil { // Into a copy. gRPC ignores this error.
			return nil, false
		}
	}
	return sent, true
}

// transportError is the error of a call without a status from the agent.
func transportError(local *status.Status, isCancelled, maybeExecuted bool) *Error {
	e := &Error{Code: local.Code(), Message: local.Message(), MaybeExecuted: maybeExecuted}
	if e.Code == codes.DeadlineExceeded || e.Code == codes.Canceled && isCancelled {
		return e
	}
	e.Code = codes.Unavailable
	if maybeExecuted {
		e.Code = codes.Unknown
	}
	e.Message = "the connection to novakms-agent failed during the call (" + e.Message + ")"
	return e
}
