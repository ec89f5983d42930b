// SPDX-License-Identifier: Apache-2.0

package novakms

// The lock protocol (docs/developers/sdk.md, Locks).
//
// A lock is a key with a TTL. Its value is "HOLDER:N": a random holder id and a sequence number. Each
// acquisition or renewal has its own N, so OrSame recognizes exactly that write, and a write with an
// unknown outcome can be retried. Deletes name a version, so they cannot remove another holder's lock.

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	defaultMaxClockSkew = 5 * time.Second
	lockCallMax         = 10 * time.Second // A call that hangs is retried instead of using up a long timeout.
	cleanupMax          = 2 * time.Second
)

// LockOptions are the options of Acquire and TryAcquire.
type LockOptions struct {
	MaxClockSkew time.Duration // At least the nodes' MAX_CLOCK_SKEW_MS; 0 means 5 seconds.
}

// Lock is an acquired lock. It is safe for concurrent use: Renew and Release run in sequence.
type Lock struct {
	client        *Client
	key, holder   string
	ttl, duration time.Duration
	token         uint64
	validUntil    atomic.Pointer[time.Time] // Nil when the lock is lost or released.

	turn           chan struct{} // A mutex, for the fields below, whose wait can be cancelled.
	sequence       uint64
	version        Version   // Of the last write that is known to have succeeded.
	unknownSince   time.Time // The start of the first unresolved write.
	isReleased     bool      // Release was called.
	releasedInTime bool
	isRemoved      bool
}

// Acquire waits for the lock named key, until the context's deadline. The lock expires after ttl unless it
// is renewed. The holder may rely on it for ttl minus MaxClockSkew.
func (c *Client) Acquire(ctx context.Context, key string, ttl time.Duration, options *LockOptions) (*Lock, error) {
	return c.acquire(ctx, key, ttl, orZero(options), true)
}

// TryAcquire is like Acquire, but returns ErrAlreadyExists if another holder has the lock.
func (c *Client) TryAcquire(ctx context.Context, key string, ttl time.Duration, options *LockOptions) (*Lock, error) {
	return c.acquire(ctx, key, ttl, orZero(options), false)
}

// Token returns the fencing token. It is above that of every earlier holder, and renewals do not change it.
func (l *Lock) Token() uint64 { return l.token }

// Remaining returns how long the holder may still rely on the lock: 0 if it is expired, lost or released.
func (l *Lock) Remaining() time.Duration {
	if until := l.validUntil.Load(); until != nil {
		if remaining := time.Until(*until); remaining > 0 {
			return remaining
		}
	}
	return 0
}

// Renew starts a new lease, or returns ErrLockLost. After any other error the previous lease applies.
func (l *Lock) Renew(ctx context.Context) error {
	return l.inTurn(ctx, func(r *retry) error {
		if l.isReleased {
			return &Error{Code: codes.FailedPrecondition, Message: "the lock was released", kind: lockLost}
		}
		if l.version.IsZero() {
			return ErrLockLost
		}
		err := l.extend(r)
		if errors.Is(err, ErrConditionFailed) {
			return ErrLockLost
		}
		return err
	})
}

// Release releases the lock. It returns ErrLockLost if the lock was lost before. A second release does
// nothing.
func (l *Lock) Release(ctx context.Context) error {
	return l.inTurn(ctx, func(r *retry) (err error) {
		if l.isRemoved {
			return nil
		}
		if !l.isReleased {
			l.isReleased, l.releasedInTime = true, l.Remaining() > 0
			l.validUntil.Store(nil)
		}
		wasHeld := false
		if !l.version.IsZero() {
			if wasHeld, err = l.remove(r); err != nil {
				return err
			}
		}
		l.isRemoved = true
		// After an unknown outcome, this holder's own write may be what changed the key.
		if wasHeld || l.releasedInTime && !l.unknownSince.IsZero() {
			return nil
		}
		return ErrLockLost
	})
}

func (c *Client) acquire(ctx context.Context, key string, ttl time.Duration, o LockOptions, waits bool) (*Lock, error) {
	if o.MaxClockSkew == 0 {
		o.MaxClockSkew = defaultMaxClockSkew
	}
	if o.MaxClockSkew < 0 || ttl <= o.MaxClockSkew {
		return nil, &Error{Code: codes.InvalidArgument,
			Message: "ttl: must be above MaxClockSkew (5 s by default), which must not be negative"}
	}
	var id [16]byte
	if _, err := rand.Read(id[:]); err != nil {
		return nil, &Error{Code: codes.Internal, Message: "cannot generate a holder id: " + err.Error()}
	}
	l := &Lock{client: c, key: key, holder: fmt.Sprintf("%x:", id), ttl: ttl, duration: ttl - o.MaxClockSkew,
		turn: make(chan struct{}, 1)}
	r, cancel := newRetry(ctx)
	defer cancel()
	for {
		err := l.extend(r)
		if err == nil {
			return l, nil
		}
		if errors.Is(err, ErrConditionFailed) {
			if waits {
				err = l.backOff(&Error{Code: codes.DeadlineExceeded,
					Message: "another holder had the lock until the timeout"}, r)
			} else {
				err = &Error{Code: codes.AlreadyExists, Message: "another holder has the lock",
					Version: err.(*Error).Version}
			}
		}
		if err != nil {
			l.abandon()
			return nil, err
		}
	}
}

func (l *Lock) inTurn(ctx context.Context, operation func(*retry) error) error {
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return errorOf(status.FromContextError(ctx.Err()), false)
	}
	r, cancel := newRetry(ctx)
	defer cancel()
	return operation(r)
}

// extend writes until at least half of a lease remains. It returns ErrConditionFailed if the key is not
// this holder's.
func (l *Lock) extend(r *retry) error {
	for {
		err := l.write(r)
		switch {
		case err == nil && l.Remaining() >= l.duration/2:
			return nil
		case err == nil:
			err = &Error{Code: codes.DeadlineExceeded,
				Message: "writing the lock took over half of its lease: use a longer ttl"}
		case errors.Is(err, ErrConditionFailed) && !err.(*Error).MaybeExecuted:
			l.forget()
			return err
		}
		if err := l.backOff(err.(*Error), r); err != nil {
			return err
		}
	}
}

func (l *Lock) write(r *retry) error {
	ctx, cancel := context.WithTimeout(r.ctx, lockCallMax)
	defer cancel()
	// The lease starts with the first request that may have stored this value.
	since := l.unknownSince
	if since.IsZero() {
		since = time.Now()
	}
	stored, err := l.client.PutIf(ctx, l.key, []byte(fmt.Sprint(l.holder, l.sequence)),
		versionOrAbsent(l.version), &PutIfOptions{TTL: l.ttl, OrSame: true})
	if err != nil {
		l.noteFailure(err, since)
		return err
	}
	if l.version.IsZero() {
		l.token = stored.Version.HLC
	}
	l.version, l.unknownSince = stored.Version, time.Time{}
	l.sequence++
	until := since.Add(l.duration)
	l.validUntil.Store(&until)
	return nil
}

// forget handles a failed condition. A pending acquisition may still succeed; a renewal cannot.
func (l *Lock) forget() {
	if !l.version.IsZero() {
		l.version, l.unknownSince = Version{}, time.Time{}
		l.sequence++
		l.validUntil.Store(nil)
	}
}

// remove deletes this holder's value. It reports whether the last known version was still there.
func (l *Lock) remove(r *retry) (bool, error) {
	version := l.version
	for {
		err := l.removeOnce(r, &version)
		switch {
		case err == nil:
			return version == l.version, nil
		case errors.Is(err, ErrNotFound):
			return false, nil
		case errors.Is(err, ErrConditionFailed):
			if err.(*Error).Version.IsZero() || l.unknownSince.IsZero() {
				return false, nil
			}
			version = Version{} // The current version may be that of an unresolved renewal.
		default:
			if err := l.backOff(err.(*Error), r); err != nil {
				return false, err
			}
		}
	}
}

// removeOnce deletes *version. If that is zero, it first reads the key to set it, and returns ErrNotFound
// unless the value is this holder's.
func (l *Lock) removeOnce(r *retry, version *Version) error {
	ctx, cancel := context.WithTimeout(r.ctx, lockCallMax)
	defer cancel()
	if version.IsZero() {
		latest, err := l.client.GetLatest(ctx, l.key)
		if err != nil {
			return err
		}
		if !bytes.HasPrefix(latest.Value, []byte(l.holder)) {
			return ErrNotFound
		}
		*version = latest.Version
	}
	_, err := l.client.DeleteIf(ctx, l.key, *version)
	if err != nil {
		l.noteFailure(err, time.Now())
	}
	return err
}

// abandon removes what a failed acquisition may have stored. If that fails too, the TTL removes it.
func (l *Lock) abandon() {
	if l.version.IsZero() && l.unknownSince.IsZero() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), cleanupMax)
	defer cancel()
	r, stop := newRetry(ctx)
	defer stop()
	_, _ = l.remove(r)
}

func (l *Lock) noteFailure(err error, since time.Time) {
	if l.unknownSince.IsZero() && err.(*Error).MaybeExecuted {
		l.unknownSince = since
	}
}

// backOff pauses before the next attempt, or returns e as the result of the whole operation.
func (l *Lock) backOff(e *Error, r *retry) error {
	mayRetry := e.Retryable() || e.MaybeExecuted
	e.MaybeExecuted = e.MaybeExecuted || !l.unknownSince.IsZero()
	if !mayRetry {
		return e
	}
	return r.pause(e)
}
