// SPDX-License-Identifier: Apache-2.0

// The Go client of tools/bench/sdks.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"sort"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"novakms"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
}

func repeat(call func(), until time.Time) (latencies []float64) {
	for began := time.Now(); began.Before(until) || latencies == nil; began = time.Now() {
		call()
		latencies = append(latencies, time.Since(began).Seconds())
	}
	return latencies
}

func measure(call func(), callers int, window time.Duration) []float64 {
	cpu, began, parts := cpuSeconds(), time.Now(), make(chan []float64)
	for i := 0; i < callers; i++ {
		go func() { parts <- repeat(call, began.Add(window)) }()
	}
	var latencies []float64
	for i := 0; i < callers; i++ {
		latencies = append(latencies, <-parts...)
	}
	cpu, seconds := cpuSeconds()-cpu, time.Since(began).Seconds()
	sort.Float64s(latencies)
	return []float64{float64(len(latencies)), seconds, cpu, latencies[len(latencies)/2]}
}

func main() {
	ctx, kms, value := context.Background(), must(novakms.New()), make([]byte, 128)
	peer := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + os.Getenv("PORT")})
	calls := map[string]func(){
		"put":       func() { check(kms.Put(ctx, "k", value, nil)) },
		"redis put": func() { check(peer.Set(ctx, "k", value, 0).Err()) },
		"get":       func() { must(kms.Get(ctx, "k")) },
		"redis get": func() { must(peer.Get(ctx, "k").Bytes()) },
		"encrypt":   func() { must(kms.Encrypt(ctx, "cipher", value, nil)) },
		"sign":      func() { must(kms.Sign(ctx, "wallet", value[:32], nil)) },
	}
	var turn struct {
		Call    string
		Callers int
		Seconds float64
	}
	for turns := json.NewDecoder(os.Stdin); turns.Decode(&turn) == nil; {
		check(json.NewEncoder(os.Stdout).Encode(measure(calls[turn.Call], turn.Callers, time.Duration(turn.Seconds*1e9))))
	}
}
