// SPDX-License-Identifier: Apache-2.0

package novakms

// This file multiplexes calls on one connection.
//
// Waking another goroutine costs more CPU than the rest of a call, so callers do the I/O themselves. A caller
// that finds nobody writing writes all queued requests. A caller that finds nobody reading reads until its own
// response arrives. Either role passes to a new goroutine when it would keep the caller from its context. An
// idle connection has no goroutine.

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	pb "novakms/novakmsv1"
)

const (
	// The size of the input buffer, and of a batch of requests without its last request.
	bufferBytes = 64 << 10
	// A caller that reads cannot watch its context, so it notices a cancellation up to this much later.
	readTurnMax = 10 * time.Millisecond
	// The turn for a context that cannot be cancelled. A timer that is due soon costs CPU in every call.
	longReadTurnMax = time.Second
)

// call is one invocation of a method. From exchange until a value is sent on done, or until its caller
// withdraws it, the connection may use the request and the response.
type call struct {
	ctx               context.Context
	deadline          time.Time
	hasOwnDeadline    bool // The context has no deadline.
	method            string
	request, response proto.Message

	id      uint64 // 0 while the call is queued.
	end     uint64 // The offset in the connection's output at which its frame ends.
	wasSent bool   // After an interruption: the agent may have executed the call.
	done    chan error
	timer   *time.Timer   // Stopped, or nil. It is of the real clock.
	timeout time.Duration // What was left when it was queued. The writer may have another clock, in a test.
}

// newSlots returns the calls of one channel. They are made with the client, because a Go channel or timer that is
// made inside a testing/synctest bubble cannot be used outside it.
func newSlots() chan *call {
	slots, calls := make(chan *call, callsMax), make([]call, callsMax)
	for i := range calls {
		calls[i].done = make(chan error, 1)
		slots <- &calls[i]
	}
	return slots
}

// await returns the call's result, or false and the reason to stop waiting.
func (c *call) await() (isDone bool, err error) {
	var expiry <-chan time.Time
	var timer *time.Timer
	// Reusing a timer saves CPU. A bubble's times have no monotonic reading, and its calls get their own timers.
	isRealTime := c.deadline != c.deadline.Round(0)
	if c.hasOwnDeadline {
		if isRealTime && c.timer != nil {
			timer, c.timer = c.timer, nil
			timer.Reset(time.Until(c.deadline))
		} else {
			timer = time.NewTimer(time.Until(c.deadline))
		}
		expiry = timer.C
	}
	select {
	case err = <-c.done:
		isDone = true
	case <-c.ctx.Done():
		err = c.ctx.Err()
	case <-expiry:
		err = context.DeadlineExceeded
	}
	if timer != nil && timer.Stop() && isRealTime { // After it has fired, its channel may still get a value.
		c.timer = timer
	}
	return isDone, err
}

// frameConn is a connection on which the agent has acknowledged a ping. It is safe for concurrent use.
type frameConn struct {
	conn      *net.UnixConn
	isLeaving atomic.Bool                 // It takes no new calls, and closes after the last. Set under mutex.
	waking    atomic.Int32                // Callers that have a result and have not run yet.
	written   atomic.Uint64               // The bytes that the socket has taken.
	wallets   atomic.Pointer[walletCache] // Those that it has returned. The next agent may have another file.

	mutex        sync.Mutex
	queue        []*call          // Not encoded yet, so a waiting request takes no memory here.
	cancels      []uint64         // The same, for cancel frames.
	pending      map[uint64]*call // Encoded, by id.
	lastID       uint64
	encoded      uint64 // The bytes of all batches so far.
	cause        error  // Why it is leaving.
	isClosed     bool
	hasReader    bool
	hasWriter    bool
	readDeadline time.Time

	reader frameReader // Belongs to the goroutine that has set hasReader.
	writer frameWriter // The same, for hasWriter.
}

// The functions for syscall.RawConn are made once, because each closure is an allocation.
type frameReader struct {
	raw    syscall.RawConn
	step   func(fd uintptr) bool
	buffer []byte // The usual storage of input.
	input  []byte // Incomplete frames, with capacity for more.
	err    error
}

type frameWriter struct {
	raw     syscall.RawConn
	step    func(fd uintptr) bool
	batch   []byte
	rest    []byte // The end of batch that the socket has not taken.
	mayWait bool
	err     error
}

func newFrameConn(conn *net.UnixConn, raw syscall.RawConn) *frameConn {
	c := &frameConn{conn: conn, pending: map[uint64]*call{}}
	c.wallets.Store(&walletCache{})
	buffer := make([]byte, 0, bufferBytes)
	c.reader = frameReader{raw: raw, step: c.readStep, buffer: buffer, input: buffer}
	c.writer = frameWriter{raw: raw, step: c.writeStep}
	return c
}

// exchange sends a call and waits for its result: nil, the agent's *Error, or the cause of an interruption.
func (c *frameConn) exchange(call *call) error {
	if call.timeout = time.Until(call.deadline); call.timeout <= 0 {
		return context.DeadlineExceeded
	}
	c.mutex.Lock()
	if c.isLeaving.Load() {
		defer c.mutex.Unlock()
		return c.cause
	}
	call.id = 0
	c.queue = append(c.queue, call)
	if !c.hasWriter {
		c.hasWriter = true
		if c.waking.Load() > 0 { // Those callers may be about to add requests to this batch.
			c.mutex.Unlock()
			runtime.Gosched()
			c.mutex.Lock()
		}
		c.writeTurn()
	}
	if !c.hasReader && len(call.done) == 0 {
		c.hasReader = true
		c.readTurn(call)
	}
	c.mutex.Unlock()

	var err error
	select {
	case err = <-call.done:
	default:
		var isDone bool
		if isDone, err = call.await(); !isDone {
			if c.withdraw(call) {
				return err
			}
			err = <-call.done
		}
	}
	c.waking.Add(-1)
	return err
}

// finish delivers the result of a call that is neither queued nor pending any more.
func (c *frameConn) finish(call *call, result error) {
	c.waking.Add(1)
	call.done <- result
}

// withdraw abandons a call. It returns false if the call's result is already on its way.
func (c *frameConn) withdraw(call *call) bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	defer c.dismissIdleReader()
	for i, queued := range c.queue {
		if queued == call {
			c.queue = append(c.queue[:i], c.queue[i+1:]...)
			return true
		}
	}
	if c.pending[call.id] != call {
		return false
	}
	delete(c.pending, call.id)
	call.wasSent = true
	c.cancels = append(c.cancels, call.id)
	if !c.hasWriter {
		c.hasWriter = true
		c.writeTurn()
	}
	c.closeIfDrained()
	return true
}

// ---- Writing ----

// writeTurn writes one batch without waiting, and leaves any more to a goroutine. The caller has the writer's
// role and the mutex, which is released meanwhile.
func (c *frameConn) writeTurn() {
	if c.writeBatch(false); c.hasOutput() {
		go c.writeAll()
	} else {
		c.hasWriter = false
	}
}

func (c *frameConn) writeAll() {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	for c.hasOutput() {
		c.writeBatch(true)
	}
	c.hasWriter = false
}

func (c *frameConn) hasOutput() bool {
	return c.writer.err == nil && !c.isClosed && len(c.writer.rest)+len(c.queue)+len(c.cancels) > 0
}

func (c *frameConn) writeBatch(mayWait bool) {
	w := &c.writer
	if !c.hasOutput() {
		return
	}
	if len(w.rest) == 0 {
		c.encodeBatch()
	}
	c.mutex.Unlock()
	w.mayWait = mayWait
	if err := w.raw.Write(w.step); err != nil {
		w.err = err
	}
	if len(w.rest) == 0 && cap(w.batch) > 4*bufferBytes {
		w.batch, w.rest = nil, nil
	}
	c.mutex.Lock()
	if w.err != nil {
		// Responses and a goaway may still wait to be read. The end of file follows them.
		c.conn.CloseWrite()
		c.leave(w.err)
	}
}

// encodeBatch puts cancel frames first, so that the agent never counts more calls than the channel does.
func (c *frameConn) encodeBatch() {
	batch, taken := c.writer.batch[:0], 0
	for _, id := range c.cancels {
		batch = appendCancel(batch, id)
	}
	for ; taken < len(c.queue) && len(batch) < bufferBytes; taken++ {
		call := c.queue[taken]
		var err error
		if batch, err = appendRequest(batch, c.lastID+1, call, call.timeout); err != nil {
			c.finish(call, errorf(codes.InvalidArgument, "the request cannot be encoded: %v", err))
			continue
		}
		c.lastID++
		call.id, call.end = c.lastID, c.encoded+uint64(len(batch))
		c.pending[call.id] = call
	}
	c.queue, c.cancels = append(c.queue[:0], c.queue[taken:]...), c.cancels[:0]
	c.encoded += uint64(len(batch))
	c.writer.batch, c.writer.rest = batch, batch
}

// writeStep returns false to wait until the socket has room.
func (c *frameConn) writeStep(fd uintptr) bool {
	w := &c.writer
	for len(w.rest) > 0 {
		count, err := writeNow(fd, w.rest)
		if err == syscall.EAGAIN {
			return !w.mayWait
		}
		if w.err = err; err != nil {
			break
		}
		w.rest = w.rest[count:]
		c.written.Add(uint64(count))
	}
	return true
}

// ---- Reading ----

// readTurn reads until the call has its result, but at most for one turn. It then leaves any other calls to
// a goroutine. The caller has the reader's role and the mutex, which is released meanwhile.
func (c *frameConn) readTurn(call *call) {
	now, turn := time.Now(), readTurnMax
	if call.ctx.Done() == nil {
		turn = longReadTurnMax
	}
	// Most calls reuse the deadline of an earlier call, because changing a timer is slow.
	if left := c.readDeadline.Sub(now); left < turn/2 || left > turn {
		c.setReadDeadline(now.Add(turn))
	}
	for call.deadline.After(c.readDeadline) && len(call.done) == 0 && c.readBatch() {
	}
	if c.awaitsInput() {
		go c.readAll()
	} else {
		c.hasReader = false
	}
}

func (c *frameConn) readAll() {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	for c.awaitsInput() {
		if !c.readDeadline.IsZero() {
			c.setReadDeadline(time.Time{})
		}
		c.readBatch()
	}
	c.hasReader = false
}

// dismissIdleReader interrupts a read for which no call waits. Its goroutine would keep a forgotten client from
// being collected, and a synctest bubble from finishing.
func (c *frameConn) dismissIdleReader() {
	if c.hasReader && !c.awaitsInput() {
		c.setReadDeadline(time.Unix(1, 0))
	}
}

func (c *frameConn) awaitsInput() bool { return len(c.pending)+len(c.queue) > 0 }

func (c *frameConn) setReadDeadline(deadline time.Time) {
	c.readDeadline = deadline
	c.conn.SetReadDeadline(deadline) // It fails only after a close, which the next read reports.
}

// readBatch waits for input, and handles the frames that it completes. It returns false after an error or the
// read deadline.
func (c *frameConn) readBatch() bool {
	r := &c.reader
	c.mutex.Unlock()
	err := r.raw.Read(r.step)
	if err == nil {
		err = r.err
	}
	if err == nil {
		err = c.takeFrames()
	}
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		c.close(err)
	}
	c.mutex.Lock()
	c.closeIfDrained()
	return err == nil
}

// readStep returns false to wait for input.
func (c *frameConn) readStep(fd uintptr) bool {
	r := &c.reader
	count, err := readNow(fd, r.input[len(r.input):cap(r.input)])
	if err == syscall.EAGAIN {
		return false
	}
	if err == syscall.ECONNRESET || err == nil && count == 0 {
		err = io.EOF
	}
	r.input, r.err = r.input[:len(r.input)+count], err
	return true
}

// takeFrames handles the complete frames of the input, and makes room for the rest of the next frame.
func (c *frameConn) takeFrames() error {
	r := &c.reader
	rest := r.input
	for len(rest) >= prefixBytes {
		size, err := frameSize(rest)
		if err != nil {
			return err
		}
		if size > len(rest) {
			if size <= bufferBytes {
				break
			}
			if r.input = rest; cap(rest) < size {
				r.input = append(make([]byte, 0, size), rest...)
			}
			return nil
		}
		if err := c.takeFrame(splitFrame(rest[:size])); err != nil {
			return err
		}
		rest = rest[size:]
	}
	r.input = append(r.buffer, rest...)
	return nil
}

func (c *frameConn) takeFrame(encoded, payload []byte) error {
	if id := successID(encoded); id != 0 {
		return c.takeResponse(id, nil, payload)
	}
	header := &pb.FrameHeader{}
	if proto.Unmarshal(encoded, header) != nil {
		return errors.New("a frame's header does not decode")
	}
	response := header.GetResponse()
	switch {
	case response != nil && response.Status == 0:
		return c.takeResponse(response.CallId, nil, payload)
	case len(payload) > 0:
		return errors.New("a frame has a payload where none is allowed")
	case response != nil:
		return c.takeResponse(response.CallId, response, nil)
	case header.GetGoaway() != nil:
		c.takeGoaway(header.GetGoaway())
		return nil
	}
	return errors.New("a frame is neither a response nor a goaway")
}

func (c *frameConn) takeResponse(id uint64, failure *pb.Response, payload []byte) error {
	c.mutex.Lock()
	call, isKnown := c.pending[id], id != 0 && id <= c.lastID
	delete(c.pending, id)
	c.mutex.Unlock()
	switch {
	case !isKnown:
		return errors.New("a response belongs to no call")
	case call == nil: // It was withdrawn, or a goaway has excluded it.
	case failure != nil:
		c.finish(call, call.refusal(codes.Code(failure.Status), failure.Message, failure.Details))
	case proto.Unmarshal(payload, call.response) != nil:
		call.wasSent = true
		c.finish(call, errors.New("the response does not decode"))
	default:
		c.finish(call, nil)
	}
	return nil
}

// ---- Closing ----

func (c *frameConn) takeGoaway(goaway *pb.Goaway) {
	cause := errors.New("the agent is closing it: " + goaway.Reason)
	c.mutex.Lock()
	defer c.mutex.Unlock()
	for id, call := range c.pending {
		if id > goaway.LastCallId { // The agent has not executed it, and never will.
			delete(c.pending, id)
			c.finish(call, cause)
		}
	}
	c.leave(cause)
	c.cause = cause // It says more than a failed write.
}

// leave stops new calls, and returns the queued calls to their callers. The caller has the mutex.
func (c *frameConn) leave(cause error) {
	if !c.isLeaving.Swap(true) {
		c.cause = cause
	}
	for _, call := range c.queue {
		c.finish(call, cause)
	}
	c.queue = nil
	c.closeIfDrained()
}

// closeIfDrained closes a connection that is leaving and has no more calls. The caller has the mutex.
func (c *frameConn) closeIfDrained() {
	if c.isLeaving.Load() && len(c.pending) == 0 && !c.isClosed {
		c.isClosed = true
		c.conn.Close()
	}
}

// retire lets the calls in flight finish, and reports whether the connection is closed.
func (c *frameConn) retire() bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.leave(errors.New("another connection has replaced it"))
	return c.isClosed
}

// close interrupts all calls.
func (c *frameConn) close(cause error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if cause == io.EOF {
		if cause = c.cause; cause == nil {
			cause = errors.New("it was closed")
		}
	}
	c.isClosed = true
	c.conn.Close() // This waits for a running writeStep, so c.written is final.
	c.leave(cause)
	for id, call := range c.pending {
		delete(c.pending, id)
		call.wasSent = call.end <= c.written.Load()
		c.finish(call, cause)
	}
}
