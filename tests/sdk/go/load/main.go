// SPDX-License-Identifier: Apache-2.0

// Runs rows of the load table, as tools/stress/sdk-load describes.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"novakms"
)

type row struct {
	Method      string
	Calls, Size int
	Cancels     bool
}

func call(kms *novakms.Client, r row, data []byte, index int) string {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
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
