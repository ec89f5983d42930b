// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
)

const (
	defaultAttempts = 64
	updateTurnMax   = time.Second // Then the next update starts, because the running function may be waiting for it.
)

// UpdateOptions are the options of Update.
type UpdateOptions struct {
	TTL      time.Duration // 0 means that the new value does not expire.
	Attempts int           // The maximum number of attempts; 0 means 64.
}

// Update atomically replaces the key's value with the result of update. The function runs again after a
// conflict, but at most one of its results is stored. An error from the function aborts the update and is
// returned unchanged. When the attempts or the time run out, Update returns the last error. An error with
// MaybeExecuted is never retried.
//
// A client runs its own updates of one key in turn. The function may itself call Update.
func (c *Client) Update(ctx context.Context, key string, update func(current []byte, exists bool) ([]byte, error),
	options *UpdateOptions) (Versioned, error) {
	o := orZero(options)
	if _, err := ttlMs(o.TTL); err != nil {
		return Versioned{}, err
	}
	if o.Attempts < 0 {
		return Versioned{}, &Error{Code: codes.InvalidArgument, Message: "attempts: must not be negative"}
	}
	if o.Attempts == 0 {
		o.Attempts = defaultAttempts
	}
	r, cancel := newRetry(ctx)
	defer cancel()
	leave, hasTurn := c.updates.enter(r, key)
	defer leave()
	if !hasTurn {
		if r.ctx.Err() == context.Canceled {
			return Versioned{}, contextError(r.ctx, false)
		}
		return Versioned{}, errorf(codes.DeadlineExceeded,
			"the update timed out while it waited behind this client's other updates of the key")
	}
	for attempt := 1; ; attempt++ {
		current, err := c.GetLatest(r.ctx, key)
		if exists := err == nil; exists || errors.Is(err, ErrNotFound) {
			value, aborted := update(current.Value, exists)
			if aborted != nil {
				return Versioned{}, aborted
			}
			// No OrSame: another caller may have computed the same value.
			current, err = c.PutIf(r.ctx, key, value, versionOrAbsent(current.Version), &PutIfOptions{TTL: o.TTL})
			if err == nil {
				return current, nil
			}
		}
		e := err.(*Error)
		if attempt == o.Attempts || e.MaybeExecuted || !(e.Retryable() || e.Is(ErrConditionFailed)) {
			return Versioned{}, err
		}
		if err := r.pause(e); err != nil {
			return Versioned{}, err
		}
	}
}
