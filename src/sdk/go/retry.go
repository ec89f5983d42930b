// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"
	"hash/maphash"
	"time"

	"google.golang.org/grpc/codes"
)

const (
	backoffMin       = 10 * time.Millisecond
	backoffMax       = 500 * time.Millisecond
	sharedBackoffMin = 20 * time.Millisecond // About 100 attempts a second.
	reserveMax       = time.Second
)

// retry holds the deadline of an operation that consists of several calls, and the backoff between its
// attempts.
type retry struct {
	ctx context.Context
	// No retry starts later: a write that the deadline cuts short has an unknown outcome.
	lastStart time.Time
	backoff   time.Duration
}

func newRetry(ctx context.Context) (*retry, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(defaultTimeout)
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	return &retry{ctx, deadline.Add(-shorter(time.Until(deadline)/10, reserveMax)), backoffMin}, cancel
}

// share shortens the next pause, to retry as often as that many callers would together. The keys that a client
// polls share one limit.
func (r *retry) share(callers, keys int) {
	limit := backoffMax / time.Duration(callers)
	if floor := sharedBackoffMin * time.Duration(keys); limit < floor {
		limit = floor
	}
	r.backoff = shorter(r.backoff, limit)
}

// pause waits with exponential backoff and jitter. It returns cause if there is no time for a retry.
func (r *retry) pause(cause *Error) error {
	available := time.Until(r.lastStart)
	if available <= cause.RetryAfter {
		return cause
	}
	// A new Hash has a random seed. Before Go 1.20, math/rand yields the same numbers in every process.
	jitter := time.Duration(new(maphash.Hash).Sum64() % uint64(r.backoff))
	r.backoff = shorter(2*r.backoff, backoffMax)
	if sleep(shorter(cause.RetryAfter+jitter, available), r.ctx.Done()) {
		return nil
	}
	if r.ctx.Err() == context.DeadlineExceeded {
		return cause
	}
	return &Error{Code: codes.Canceled, Message: "the call was cancelled between attempts",
		MaybeExecuted: cause.MaybeExecuted}
}

func shorter(a, b time.Duration) time.Duration {
	if a < b {
		return a
	}
	return b
}
