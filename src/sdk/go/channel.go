// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"
	"strings"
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
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	pb "novakms/novakmsv1"
)

const (
	defaultTimeout  = 10 * time.Second
	messageBytesMax = 4 << 20
)

// refusals are grpc-go's messages for a stream that the agent did not process: REFUSED_STREAM, or a stream
// after the last one of a GOAWAY. It has no other way to tell. Any other message means an unknown outcome.
var refusals = map[string]bool{
	"stream terminated by RST_STREAM with error code: REFUSED_STREAM":  true,
	"the stream is rejected because server is draining the connection": true,
	"the connection is draining":                                       true,
}

func (s *agentSocket) channel() (*grpc.ClientConn, error) {
	// An agent restarts quickly, and connecting to its socket is cheap.
	pauses := backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 2, MaxDelay: 250 * time.Millisecond}
	return grpc.NewClient("passthrough:///localhost",
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(s.dial),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: pauses, MinConnectTimeout: defaultTimeout}),
		// Without fixed windows, gRPC estimates the bandwidth with a PING after nearly every response.
		grpc.WithInitialWindowSize(messageBytesMax),
		grpc.WithInitialConnWindowSize(messageBytesMax),
		grpc.WithUnaryInterceptor(s.call))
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

// call intercepts every call of the stub. It sets a default deadline and converts failures to
// *Error.
func (s *agentSocket) call(ctx context.Context, method string, request, response any,
	channel *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	if err := checkName(request, s.refusesSelectors); err != nil {
		return err
	}
	if size := proto.Size(request.(proto.Message)); size > messageBytesMax {
		return errorf(codes.ResourceExhausted, "the request has %d bytes; at most 4 MiB are allowed", size)
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, defaultTimeout)
		defer cancel()
	}
	if err := s.awaitConnection(ctx, channel); err != nil {
		return err
	}
	var agent peer.Peer // Stays empty if the call never had a stream.
	var trailers metadata.MD
	options = append([]grpc.CallOption{grpc.Peer(&agent), grpc.Trailer(&trailers)}, options...)
	err := invoke(ctx, method, request, response, channel, options...)
	if err == nil {
		return nil
	}
	if sent, ok := agentStatus(err, trailers); ok {
		e := errorOf(sent, isWrite(method))
		if e.Code == codes.FailedPrecondition && comparesVersion(request) {
			e.kind = conditionFailed
		}
		return e
	}
	local := status.Convert(err)
	isCancelled := ctx.Err() != nil || channel.GetState() == connectivity.Shutdown
	return transportError(local, isCancelled, isWrite(method) && agent.Addr != nil && !refusals[local.Message()])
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

func comparesVersion(request any) bool {
	if rotation, ok := request.(*pb.RotateKeyRequest); ok {
		return rotation.FromVersion != 0
	}
	conditional, ok := request.(interface{ GetCondition() pb.Condition })
	return ok && conditional.GetCondition() == pb.Condition_CONDITION_VERSION
}

// isWrite reports whether the method "/package.Service/Method" may have an effect, as any unknown one may.
func isWrite(method string) bool {
	name := strings.ReplaceAll(strings.TrimPrefix(method, "/"), "/", ".")
	descriptor, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name))
	if err != nil {
		return true
	}
	options, _ := descriptor.Options().(*descriptorpb.MethodOptions)
	return options.GetIdempotencyLevel() != descriptorpb.MethodOptions_NO_SIDE_EFFECTS
}
