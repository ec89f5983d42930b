// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"
	"sync"
	"time"
)

// keyQueues runs one operation at a time for each key.
type keyQueues struct {
	turnMax time.Duration // Unless 0: after this time the next operation starts anyway.
	mutex   sync.Mutex
	byKey   map[string]*keyQueue // A key has a queue only while it has operations.
}

type keyQueue struct {
	turn       chan struct{} // A mutex whose wait can be cancelled.
	operations int           // Waiting or running. Under keyQueues.mutex.
	seenHeldAt time.Time     // When a lock's waiter last found it held, or took it. Under keyQueues.mutex.
}

func newKeyQueues(turnMax time.Duration) *keyQueues {
	return &keyQueues{turnMax: turnMax, byKey: map[string]*keyQueue{}}
}

// enter waits for the key's turn, until a cancellation or the time for the last attempt. Even without a turn,
// the caller must call leave.
func (k *keyQueues) enter(r *retry, key string) (leave func(), hasTurn bool) {
	queue := k.count(key, 1)
	if !queue.await(r) {
		return func() { k.count(key, -1) }, false
	}
	var overdue *time.Timer
	if k.turnMax > 0 {
		overdue = time.AfterFunc(k.turnMax, func() { <-queue.turn })
	}
	return func() {
		if overdue == nil || overdue.Stop() {
			<-queue.turn
		}
		k.count(key, -1)
	}, true
}

// noteHeld records that the lock is held, and returns the numbers of its waiters and of all keys with waiters.
// Call it between enter and leave.
func (k *keyQueues) noteHeld(key string) (waiters, keys int) {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	k.byKey[key].seenHeldAt = time.Now()
	return k.byKey[key].operations, len(k.byKey)
}

// wasJustHeld reports whether noteHeld was called recently, and after `since`. Call it between enter and leave.
func (k *keyQueues) wasJustHeld(key string, since time.Time) bool {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	at := k.byKey[key].seenHeldAt
	return at.After(since) && time.Since(at) < seenHeldMax
}

// count changes the number of the key's operations, and returns its queue.
func (k *keyQueues) count(key string, change int) *keyQueue {
	k.mutex.Lock()
	defer k.mutex.Unlock()
	queue := k.byKey[key]
	if queue == nil {
		queue = &keyQueue{turn: make(chan struct{}, 1)}
		k.byKey[key] = queue
	}
	if queue.operations += change; queue.operations == 0 {
		delete(k.byKey, key)
	}
	return queue
}

func (q *keyQueue) await(r *retry) bool {
	select {
	case q.turn <- struct{}{}:
		return true
	default:
	}
	ctx, cancel := context.WithDeadline(r.ctx, r.lastStart)
	defer cancel()
	select {
	case q.turn <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}
