// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
)

// After turnMax the next update starts, because the running update's function may be waiting for it.
const turnMax = time.Second

// updateQueues orders a client's updates of each key, which would otherwise conflict with each other. That
// only saves retries: the write's condition provides the atomicity.
type updateQueues struct {
	mutex sync.Mutex
	byKey map[string]*updateQueue // A key has a queue only while it has updates.
}

type updateQueue struct {
	turn    chan struct{} // A mutex whose wait can be cancelled.
	updates int           // Waiting or running. Under updateQueues.mutex.
}

// enter waits for the key's turn. Unless it fails, the caller must call leave.
func (u *updateQueues) enter(r *retry, key string) (leave func(), err error) {
	queue := u.count(key, 1)
	if err := queue.await(r); err != nil {
		u.count(key, -1)
		return nil, err
	}
	overdue := time.AfterFunc(turnMax, func() { <-queue.turn })
	return func() {
		if overdue.Stop() {
			<-queue.turn
		}
		u.count(key, -1)
	}, nil
}

// count changes the number of the key's updates, and returns its queue.
func (u *updateQueues) count(key string, change int) *updateQueue {
	u.mutex.Lock()
	defer u.mutex.Unlock()
	queue := u.byKey[key]
	if queue == nil {
		queue = &updateQueue{turn: make(chan struct{}, 1)}
		u.byKey[key] = queue
	}
	if queue.updates += change; queue.updates == 0 {
		delete(u.byKey, key)
	}
	return queue
}

func (q *updateQueue) await(r *retry) error {
	select {
	case q.turn <- struct{}{}:
		return nil
	default:
	}
	ctx, cancel := context.WithDeadline(r.ctx, r.lastStart)
	defer cancel()
	select {
	case q.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
	}
	if ctx.Err() == context.Canceled {
		return contextError(ctx, false)
	}
	return errorf(codes.DeadlineExceeded,
		"the update timed out while it waited behind this client's other updates of the key")
}
