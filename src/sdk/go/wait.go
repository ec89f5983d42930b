// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"
	"time"
)

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

// sleep returns true after the duration, or false as soon as stop is closed.
func sleep(duration time.Duration, stop <-chan struct{}) bool {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-stop:
	}
	return !isClosed(stop)
}

// cancelAfter returns a child of parent that is cancelled when signal has been closed for delay.
func cancelAfter(parent context.Context, signal <-chan struct{},
	delay time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	go func() {
		select {
		case <-signal:
			sleep(delay, ctx.Done())
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}
