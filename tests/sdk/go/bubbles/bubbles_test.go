// SPDX-License-Identifier: Apache-2.0

//go:build go1.25

//go:debug asynctimerchan=0

// Clients under testing/synctest, against the agent at $NOVAKMS_SOCKET.
package bubbles

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"novakms"
)

func open(t *testing.T) *novakms.Client {
	kms, err := novakms.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { kms.Close() })
	return kms
}

func use(ctx context.Context, t *testing.T, kms *novakms.Client) {
	var group sync.WaitGroup
	for range 20 {
		group.Go(func() {
			if _, err := kms.Derive(ctx, "disk", nil); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
}

func TestEachBubbleHasAClient(t *testing.T) {
	for range 3 {
		synctest.Test(t, func(t *testing.T) { use(context.Background(), t, open(t)) })
	}
}

func TestBubblesShareAClient(t *testing.T) {
	kms := open(t)
	for range 4 {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			for range 3 {
				synctest.Test(t, func(t *testing.T) {
					use(context.Background(), t, kms)
					time.Sleep(time.Hour)
					use(t.Context(), t, kms)
				})
				use(ctx, t, kms)
			}
		})
	}
}
