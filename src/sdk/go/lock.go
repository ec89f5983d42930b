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
	"sync"
	"time"

	"google.golang.org/grpc/codes"
)

const (
	defaultMaxClockSkew = 5 * time.Second
	lockCallMax         = 10 * time.Second // A call that hangs is retried instead of using up a long timeout.
	cleanupWaitMax      = 2 * time.Second  // Then a caller that has given up leaves a delete to the background.
	writeGraceMax       = time.Second      // How long an acquisition's write outlasts its context.
	seenHeldMax         = time.Second      // How long the result of a poll also applies to the other waiters.
	abandonMax          = time.Minute
	settleTTL           = 2 * time.Second
)

// LockOptions are the options of Acquire and TryAcquire.
type LockOptions struct {
	MaxClockSkew time.Duration // At least the nodes' MAX_CLOCK_SKEW_MS; 0 means 5 seconds.
	KeepAlive    bool          // Renew the lock in the background until Release, even after the context is done.
	OnLost       func()        // Unless nil: called once, in its own goroutine, after the channel of Lost is closed.
}

// Lock is an acquired lock. It is safe for concurrent use.
type Lock struct {
	client        *Client
	key, holder   string
	ttl, duration time.Duration
	token         uint64
	lease         *lease
	startWatch    sync.Once

	turn         chan struct{} // A mutex, for the fields below, whose wait can be cancelled.
	sequence     uint64
	version      Version   // Of the last write that is known to have succeeded.
	unknownSince time.Time // The start of the first unresolved write.
	isRemoved    bool
}

// Acquire waits for the lock named key, until shortly before the context's deadline. As for every call, the
// default deadline is 10 seconds. The lock expires after ttl unless it is renewed. The holder may rely on it
// for ttl minus MaxClockSkew.
//
// If Acquire fails or is cancelled, it deletes what it may have stored. That delays it by up to 3 seconds.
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
func (l *Lock) Remaining() time.Duration { return l.lease.remaining() }

// Lost returns a channel that is closed when a renewal finds the lock lost, or when its lease runs out. That
// is final: Renew and Release then return ErrLockLost. A release does not close the channel.
func (l *Lock) Lost() <-chan struct{} {
	if l.Remaining() == 0 {
		l.lease.lose() // The watcher may not have run yet.
	}
	l.startWatch.Do(func() { go l.lease.watch(shorter(l.duration/20, noticeMax)) })
	return l.lease.lost
}

// Renew starts a new lease, or returns ErrLockLost. After any other error the previous lease applies.
func (l *Lock) Renew(ctx context.Context) error {
	// A release must not wait for a renewal that hangs.
	ctx, cancel := cancelAfter(ctx, l.lease.ended, 0)
	defer cancel()
	err := l.inTurn(ctx, func(r *retry) error {
		if err := l.lease.err(); err != nil {
			return err
		}
		err := l.extend(r, r.ctx)
		if errors.Is(err, ErrConditionFailed) {
			l.lease.lose()
		}
		return err
	})
	if ended := l.lease.err(); ended != nil {
		return ended
	}
	return err
}

// Release releases the lock. It returns ErrLockLost if the lock was lost before. A second release does
// nothing.
//
// The context may already be done, so `defer lock.Release(ctx)` is safe. The release is tried for 10 seconds,
// or until the context's deadline if that is later. Once the context is done, Release waits for at most 2
// seconds, and the release continues in the background.
func (l *Lock) Release(ctx context.Context) error {
	inTime := l.lease.release()
	return l.finish(ctx, defaultTimeout, func(r *retry) (err error) {
		if l.isRemoved {
			return nil
		}
		wasHeld := false
		if !l.version.IsZero() {
			if wasHeld, err = l.remove(r); err != nil {
				return err
			}
		}
		l.isRemoved = true
		// After an unknown outcome, this holder's own write may be what changed the key.
		if (wasHeld || inTime && !l.unknownSince.IsZero()) && !isClosed(l.lease.lost) {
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
		lease: newLease(o.OnLost), turn: make(chan struct{}, 1)}
	if err := l.take(ctx, waits); err != nil {
		l.abandon()
		return nil, err
	}
	if o.KeepAlive || o.OnLost != nil {
		l.Lost()
	}
	if o.KeepAlive {
		go l.keepAlive()
	}
	return l, nil
}

// take acquires the lock. After an error, the caller must call abandon.
func (l *Lock) take(ctx context.Context, waits bool) error {
	if ctx.Err() != nil {
		return contextError(ctx, false)
	}
	busy := "another holder had the lock until the timeout"
	if _, ok := ctx.Deadline(); !ok {
		busy += " (10 s by default): to wait longer, pass a context with a deadline"
	}
	r, cancel := newRetry(ctx)
	defer cancel()
	if waits {
		// Only the first waiter polls. Together they would use up the rate limit, which renewals need.
		enteredAt := time.Now()
		leave, hasTurn := l.client.waiters.enter(r, l.key)
		defer leave()
		if !hasTurn && r.ctx.Err() != context.Canceled && l.client.waiters.wasJustHeld(l.key, enteredAt) {
			return &Error{Code: codes.DeadlineExceeded, Message: busy}
		}
		// Without a turn, make one attempt: the lock may be free, or the agent unreachable.
		if r.ctx.Err() != nil {
			return contextError(r.ctx, false)
		}
	}
	// A write that is cut short could reach a node only after the cleanup.
	writes, stop := cancelAfter(context.Background(), r.ctx.Done(), writeGraceMax)
	defer stop()
	for {
		err := l.extend(r, writes)
		if waits && (err == nil || errors.Is(err, ErrConditionFailed)) {
			r.share(l.client.waiters.noteHeld(l.key))
		}
		switch {
		case r.ctx.Err() != nil && (err == nil || errors.Is(err, context.Canceled)):
			return contextError(r.ctx, l.mayBeStored())
		case !errors.Is(err, ErrConditionFailed):
			return err
		case !waits:
			return &Error{Code: codes.AlreadyExists, Message: "another holder has the lock",
				Version: err.(*Error).Version}
		}
		if err := l.backOff(&Error{Code: codes.DeadlineExceeded, Message: busy}, r); err != nil {
			return err
		}
	}
}

// keepAlive renews the lock whenever a third of the lease has passed.
func (l *Lock) keepAlive() {
	for sleep(l.Remaining()-l.duration/3*2, l.lease.ended) {
		// A renewal that hangs leaves time for another.
		ctx, cancel := context.WithTimeout(context.Background(), l.duration/3)
		err := l.Renew(ctx)
		cancel()
		if err != nil {
			sleep(shorter(l.duration/20, backoffMax), l.lease.ended)
		}
	}
}

// finish runs an operation that the context cannot stop, for timeout or until the context's deadline if that is
// later. Once the context is done, it waits for at most cleanupWaitMax.
func (l *Lock) finish(ctx context.Context, timeout time.Duration, operation func(*retry) error) error {
	deadline := time.Now().Add(timeout)
	if given, ok := ctx.Deadline(); ok && given.After(deadline) {
		deadline = given
	}
	result := make(chan error, 1)
	go func() {
		detached, cancel := context.WithDeadline(context.Background(), deadline)
		defer cancel()
		result <- l.inTurn(detached, operation)
	}()
	waiting, cancel := cancelAfter(context.Background(), ctx.Done(), cleanupWaitMax)
	defer cancel()
	select {
	case err := <-result:
		return err
	case <-waiting.Done():
		return contextError(ctx, true)
	}
}

func (l *Lock) inTurn(ctx context.Context, operation func(*retry) error) error {
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return contextError(ctx, false)
	}
	r, cancel := newRetry(ctx)
	defer cancel()
	return operation(r)
}

// extend writes until at least half of a lease remains. It returns ErrConditionFailed if the key is not
// this holder's. Each write uses the context writes.
func (l *Lock) extend(r *retry, writes context.Context) error {
	for {
		err := l.write(writes, l.ttl)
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

func (l *Lock) write(ctx context.Context, ttl time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, lockCallMax)
	defer cancel()
	// The lease starts with the first request that may have stored this value.
	since := l.unknownSince
	if since.IsZero() {
		since = time.Now()
	}
	client := l.client.locks
	if l.version.IsZero() {
		client = l.client // A burst of acquisitions must not delay renewals.
	}
	stored, err := client.PutIf(ctx, l.key, []byte(fmt.Sprint(l.holder, l.sequence)),
		versionOrAbsent(l.version), &PutIfOptions{TTL: ttl, OrSame: true})
	if err != nil {
		l.noteFailure(err, since)
		return err
	}
	if l.version.IsZero() {
		l.token = stored.Version.HLC
	}
	l.version, l.unknownSince = stored.Version, time.Time{}
	l.sequence++
	l.lease.setExpiry(since.Add(l.duration))
	return nil
}

// forget handles a failed condition. A pending acquisition may still succeed; a renewal cannot.
func (l *Lock) forget() {
	if !l.version.IsZero() {
		l.version, l.unknownSince = Version{}, time.Time{}
		l.sequence++
		l.lease.setExpiry(time.Time{})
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
		latest, err := l.client.locks.GetLatest(ctx, l.key)
		if err != nil {
			return err
		}
		if !bytes.HasPrefix(latest.Value, []byte(l.holder)) {
			return ErrNotFound
		}
		*version = latest.Version
	}
	_, err := l.client.locks.DeleteIf(ctx, l.key, *version)
	if err != nil {
		l.noteFailure(err, time.Now())
	}
	return err
}

// abandon removes what a failed acquisition may have stored. If that fails too, the TTL removes it.
func (l *Lock) abandon() {
	if !l.mayBeStored() {
		return
	}
	done, cancel := context.WithCancel(context.Background())
	cancel()
	_ = l.finish(done, abandonMax, func(r *retry) error {
		l.settle(r)
		_, err := l.remove(r)
		return err
	})
}

// settle retries an unresolved first write until its outcome is known. Voters may hold that write as a pending
// proposal, which a read ignores, whereas a write completes or supersedes it. The TTL is short, in case this
// request is what stores the value and no delete follows.
func (l *Lock) settle(r *retry) {
	for l.version.IsZero() {
		if err := l.write(r.ctx, shorter(l.ttl, settleTTL)); err != nil && l.backOff(err.(*Error), r) != nil {
			return
		}
	}
}

func (l *Lock) mayBeStored() bool { return !l.version.IsZero() || !l.unknownSince.IsZero() }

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
