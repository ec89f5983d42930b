// SPDX-License-Identifier: Apache-2.0

// Runs rows of the load table, as tools/stress/sdk-load describes.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"novakms"
)

type row struct {
	Method      string
	Calls, Size int
	Cancels     bool
	KillsAfter  int64 `json:"kills_after"`
	AgentPID    int   `json:"agent_pid"`
}

var completed atomic.Int64 // Round trips of this row.

func roundTrip(ctx context.Context, kms *novakms.Client, r row, index int) string {
	plaintext := bytes.Repeat([]byte(fmt.Sprintf("%9d,", index)), r.Size/10)
	result, err := kms.Encrypt(ctx, "load", plaintext, nil)
	if err == nil {
		result, err = kms.Decrypt(ctx, "load", result, nil)
	}
	if err == nil && completed.Add(1) == r.KillsAfter {
		err = syscall.Kill(r.AgentPID, syscall.SIGKILL)
	}
	switch {
	case err != nil:
		return err.Error()
	case !bytes.Equal(result, plaintext):
		return "another call's response"
	}
	return "ok"
}

func call(kms *novakms.Client, r row, data []byte, index int) string {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	if r.Method == "round_trip" {
		return roundTrip(ctx, kms, r, index)
	}
	isCancelled := r.Cancels && index%2 == 1
	if isCancelled {
		time.AfterFunc(time.Duration(index%50)*time.Millisecond, cancel)
	}
	var result []byte
	var err error
	if r.Method == "get" {
		result, err = kms.Get(ctx, fmt.Sprint(r.Size))
	} else {
		result, err = kms.Encrypt(ctx, "load", data, nil)
	}
	switch {
	case isCancelled && ctx.Err() != nil:
		return "ok"
	case err != nil:
		return err.Error()
	case len(result) < r.Size:
		return "too short"
	}
	return "ok"
}

func main() {
	kms, err := novakms.New()
	if err != nil {
		panic(err)
	}
	var r row
	for rows := json.NewDecoder(os.Stdin); rows.Decode(&r) == nil; {
		completed.Store(0)
		data, outcomes, counts := make([]byte, r.Size), make(chan string), map[string]int{}
		for i := 0; i < r.Calls; i++ {
			go func(index int) { outcomes <- call(kms, r, data, index) }(i)
		}
		for i := 0; i < r.Calls; i++ {
			counts[<-outcomes]++
		}
		if err := json.NewEncoder(os.Stdout).Encode(counts); err != nil {
			panic(err)
		}
	}
}
