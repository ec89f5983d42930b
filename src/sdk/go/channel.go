// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	pb "novakms/novakmsv1"
)

const (
	defaultTimeout  = 10 * time.Second
	messageBytesMax = 4 << 20
	// The agent stops reading a connection that has 256 calls in flight, which would delay cancel frames.
	callsMax = 255
	// The connections on which one call is tried. The limit ends a call that crashes every agent.
	attemptsMax = 4
	// Agents of 0.3.0 and 0.4.0 choose gRPC if a ping arrives late, so the channel pings again, ever more rarely.
	recheckMin = time.Second
	recheckMax = 10 * time.Minute
)

// channel carries the stubs' calls to the agent: in frames on one connection, or with gRPC if the agent is of
// release 0.2.0 or earlier. It connects on the first call, and converts every failure to *Error.
type channel struct {
	socket     *agentSocket
	slots      chan *call    // The calls that are not in flight.
	connecting chan struct{} // A mutex that a context can stop waiting for.
	closed     chan struct{}

	mutex        sync.Mutex
	route        route
	connections  []*frameConn     // Those that may be open. Earlier ones finish their calls after a goaway.
	fallback     *grpc.ClientConn // Nil until an agent needs it.
	recheckAt    time.Time        // While the route is gRPC: when to try frames again.
	recheckPause time.Duration
}

// route is where new calls go. At most one field is set.
type route struct {
	frames *frameConn
	grpc   *grpc.ClientConn
}

func newChannel(socket *agentSocket) *channel {
	return &channel{socket: socket, slots: newSlots(), connecting: make(chan struct{}, 1),
		closed: make(chan struct{})}
}

// Close cancels the calls in flight and all later calls.
func (c *channel) Close() error {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if isClosed(c.closed) {
		return nil
	}
	close(c.closed)
	for _, conn := range c.connections {
		conn.close(errClosed)
	}
	c.route, c.connections = route{}, nil
	if c.fallback != nil {
		return c.fallback.Close()
	}
	return nil
}

// NewStream implements grpc.ClientConnInterface.
func (c *channel) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, errorf(codes.Unimplemented, "novakms-agent has no streaming methods")
}

// Invoke implements grpc.ClientConnInterface. If the connection is lost, it repeats the call where that is safe.
func (c *channel) Invoke(ctx context.Context, method string, request, response any, _ ...grpc.CallOption) error {
	if err := checkName(request, c.socket.refusesSelectors); err != nil {
		return err
	}
	if size := proto.Size(request.(proto.Message)); size > messageBytesMax-len(method)-requestOverheadMax {
		return errorf(codes.ResourceExhausted, "the request has %d bytes; at most 4 MiB are allowed", size)
	}
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		deadline = time.Now().Add(defaultTimeout)
	}
	call, err := c.takeSlot(ctx, deadline)
	if err != nil {
		return err
	}
	defer c.returnSlot(call)
	call.ctx, call.deadline, call.hasOwnDeadline = ctx, deadline, !hasDeadline
	call.method, call.request, call.response = method, request.(proto.Message), response.(proto.Message)

	hasRun := false // An attempt with an unknown outcome has reached the agent.
	for attempt := 1; ; attempt++ {
		err := c.attempt(call)
		if err == nil {
			return nil
		}
		level := idempotencyOf(method)
		e, isFinal := err.(*Error)
		if !isFinal {
			hasRun = hasRun || call.wasSent
			isSafe := !call.wasSent || level != descriptorpb.MethodOptions_IDEMPOTENCY_UNKNOWN ||
				isRotationFromVersion(request)
			if e = interruption(err); e.Code == codes.Unavailable && isSafe && attempt < attemptsMax {
				continue
			}
		}
		if hasRun && level != descriptorpb.MethodOptions_NO_SIDE_EFFECTS {
			e.MaybeExecuted = true
			if e.Code == codes.Unavailable {
				e.Code = codes.Unknown
			}
		}
		return e
	}
}

var errClosed = errors.New("the client was closed")

// interruption is the error of a call that got no status from the agent.
func interruption(cause error) *Error {
	switch cause {
	case context.DeadlineExceeded:
		return &Error{Code: codes.DeadlineExceeded, Message: "novakms-agent did not respond before the deadline"}
	case context.Canceled, errClosed:
		return &Error{Code: codes.Canceled, Message: "the call was cancelled (" + cause.Error() + ")"}
	}
	return &Error{Code: codes.Unavailable,
		Message: "the connection to novakms-agent failed during the call (" + cause.Error() + ")"}
}

func (c *channel) takeSlot(ctx context.Context, deadline time.Time) (*call, error) {
	select {
	case slot := <-c.slots:
		return slot, nil
	default:
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	select {
	case slot := <-c.slots: // After Close, all calls give up their slots.
		return slot, nil
	case <-ctx.Done():
		return nil, c.socket.notAccepted(ctx)
	}
}

func (c *channel) returnSlot(slot *call) {
	*slot = call{done: slot.done, timer: slot.timer}
	c.slots <- slot
}

// attempt returns nil, an *Error that is final, or why the call was interrupted.
func (c *channel) attempt(call *call) error {
	call.wasSent = false
	if err := call.ctx.Err(); err != nil {
		return err
	}
	to := c.currentRoute()
	if to.frames != nil {
		return to.frames.exchange(call)
	}
	ctx, cancel := context.WithDeadline(call.ctx, call.deadline)
	defer cancel()
	if to.grpc == nil {
		var err error
		if to, err = c.connect(ctx); err != nil {
			return err
		}
	}
	if to.frames != nil {
		return to.frames.exchange(call)
	}
	return c.socket.callGRPC(ctx, to.grpc, call)
}

// currentRoute returns the zero route if the caller must connect.
func (c *channel) currentRoute() route {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.route.frames != nil && c.route.frames.isLeaving.Load() {
		c.route = route{}
	}
	if c.route.grpc != nil && time.Now().After(c.recheckAt) {
		c.recheckPause = shorter(2*c.recheckPause, recheckMax)
		c.recheckAt = time.Now().Add(c.recheckPause)
		go c.recheck()
	}
	return c.route
}

// connect finds out which protocol the agent serves. Concurrent calls share one connection.
func (c *channel) connect(ctx context.Context) (route, error) {
	if isClosed(c.closed) {
		return route{}, errClosed
	}
	ctx, cancel := cancelAfter(ctx, c.closed, 0)
	defer cancel()
	select {
	case c.connecting <- struct{}{}:
		defer func() { <-c.connecting }()
	case <-ctx.Done():
		return route{}, c.socket.notAccepted(ctx)
	}
	if to := c.currentRoute(); to != (route{}) {
		return to, nil
	}
	// The first ping may have been late, or have reached an agent that was exiting.
	for ping := 0; ping < 2; ping++ {
		conn, err := c.socket.dialFrames(ctx)
		if err != nil {
			return route{}, err
		}
		if conn != nil {
			return c.useFrames(conn)
		}
	}
	return c.useGRPC(ctx)
}

func (c *channel) recheck() {
	limited, stop := context.WithTimeout(context.Background(), defaultTimeout)
	defer stop()
	ctx, cancel := cancelAfter(limited, c.closed, 0)
	defer cancel()
	if conn, _ := c.socket.dialFrames(ctx); conn != nil {
		c.useFrames(conn)
	}
}

// useFrames takes ownership of conn.
func (c *channel) useFrames(conn *frameConn) (route, error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if isClosed(c.closed) {
		conn.close(errClosed)
		return route{}, errClosed
	}
	open := []*frameConn{conn}
	for _, earlier := range c.connections {
		if !earlier.retire() {
			open = append(open, earlier)
		}
	}
	c.route, c.connections = route{frames: conn}, open
	return c.route, nil
}

// useGRPC changes the route only if the agent accepts a gRPC connection. An agent that declines connections
// does so in HTTP/2, whatever its release.
func (c *channel) useGRPC(ctx context.Context) (_ route, err error) {
	c.mutex.Lock()
	if isClosed(c.closed) {
		err = errClosed
	} else if c.fallback == nil {
		c.fallback, err = c.socket.newGRPC()
	}
	to := route{grpc: c.fallback}
	c.mutex.Unlock()
	if err == nil {
		err = c.socket.awaitConnection(ctx, to.grpc)
	}
	if err != nil {
		return route{}, err
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.route, c.recheckAt, c.recheckPause = to, time.Now().Add(recheckMin), recheckMin
	return to, nil
}

// refusal converts a status that the agent sent for this call. details may be nil.
func (c *call) refusal(code codes.Code, message string, details *pb.ErrorDetails) *Error {
	wrote := isWrite(c.method)
	e := newError(code, message, wrote)
	e.RetryAfter = time.Duration(details.GetRetryAfterMs()) * time.Millisecond
	e.MaybeExecuted = e.MaybeExecuted || wrote && details.GetStamp() != nil
	e.MayMiss = details.GetMayMiss()
	e.Version = versionOf(details.GetVersion())
	if reason := details.GetReason(); reason != 0 {
		e.Reason = strings.TrimPrefix(pb.ErrorReason_name[int32(reason)], "ERROR_REASON_")
	}
	if e.Code == codes.FailedPrecondition && comparesVersion(c.request) {
		e.kind = conditionFailed
	}
	return e
}

// isRotationFromVersion reports whether the request is idempotent, although its method is not.
func isRotationFromVersion(request any) bool {
	rotation, ok := request.(*pb.RotateKeyRequest)
	return ok && rotation.FromVersion != 0
}

func comparesVersion(request any) bool {
	conditional, ok := request.(interface{ GetCondition() pb.Condition })
	return ok && conditional.GetCondition() == pb.Condition_CONDITION_VERSION || isRotationFromVersion(request)
}

// isWrite reports whether the method may have an effect, as any unknown one may.
func isWrite(method string) bool {
	return idempotencyOf(method) != descriptorpb.MethodOptions_NO_SIDE_EFFECTS
}

// idempotencyOf returns the level that its proto file gives the method "/package.Service/Method".
func idempotencyOf(method string) descriptorpb.MethodOptions_IdempotencyLevel {
	name := strings.ReplaceAll(strings.TrimPrefix(method, "/"), "/", ".")
	descriptor, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name))
	if err != nil {
		return descriptorpb.MethodOptions_IDEMPOTENCY_UNKNOWN
	}
	options, _ := descriptor.Options().(*descriptorpb.MethodOptions)
	return options.GetIdempotencyLevel()
}
