// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"sync"
	"time"

	"google.golang.org/grpc/codes"
)

// A loss is reported up to this long before the lease runs out, because timers are late.
const noticeMax = 100 * time.Millisecond

// lease tracks how long a holder may rely on its lock. It makes no calls, so a call that hangs cannot delay
// the report of a loss. It is safe for concurrent use.
type lease struct {
	ended  chan struct{} // Closed at the release or the loss.
	lost   chan struct{}
	onLost func()

	mutex          sync.Mutex // For the fields below, and for closing the channels.
	expiry         time.Time
	releasedInTime bool
}

func newLease(onLost func()) *lease {
	return &lease{ended: make(chan struct{}), lost: make(chan struct{}), onLost: onLost}
}

func (l *lease) remaining() time.Duration {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if left := time.Until(l.expiry); left > 0 && !isClosed(l.ended) {
		return left
	}
	return 0
}

func (l *lease) setExpiry(expiry time.Time) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.expiry = expiry
}

// err returns the reason if the lease can no longer be renewed.
func (l *lease) err() error {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	switch {
	case isClosed(l.lost):
		return ErrLockLost
	case isClosed(l.ended):
		return &Error{Code: codes.FailedPrecondition, Message: "the lock was released", kind: lockLost}
	}
	return nil
}

// release ends the lease, and reports whether the first release came in time.
func (l *lease) release() bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if !isClosed(l.ended) {
		l.releasedInTime = time.Now().Before(l.expiry)
		close(l.ended)
	}
	return l.releasedInTime
}

// lose ends the lease and reports the loss, unless the lock was released in time.
func (l *lease) lose() {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.releasedInTime || isClosed(l.lost) {
		return
	}
	if !isClosed(l.ended) {
		close(l.ended)
	}
	close(l.lost)
	if l.onLost != nil {
		go l.onLost()
	}
}

// watch calls lose when no more than notice remains.
func (l *lease) watch(notice time.Duration) {
	for left := l.remaining(); left > notice; left = l.remaining() {
		sleep(left-notice, l.ended)
	}
	l.lose()
}
