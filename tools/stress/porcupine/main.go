// SPDX-License-Identifier: Apache-2.0

// Command check-history checks a history of operations on keys for linearizability with Porcupine.
//
// Its argument is a file with one JSON object per line: see operation in model.go. Keys are independent
// and are checked one by one. The operations of the shortest key that fails are printed, and
// Porcupine's diagram of that key is written next to the file, with ".html" appended.
//
// The exit code is 0 if the history is linearizable, 1 if it is not, and 2 if there is no verdict.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"
)

// The search is exponential in the number of overlapping operations.
const timeoutPerKey = 2 * time.Minute

// load returns the operations of each key in the order of their calls, the shortest history first.
func load(path string) ([][]operation, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	decoder := json.NewDecoder(file)
	decoder.DisallowUnknownFields()
	var keys [][]operation
	index := map[string]int{}
	for line := 1; ; line++ {
		var op operation
		if err = decoder.Decode(&op); errors.Is(err, io.EOF) {
			break
		} else if err == nil {
			err = op.validate()
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, line, err)
		}
		if _, seen := index[op.Key]; !seen {
			index[op.Key] = len(keys)
			keys = append(keys, nil)
		}
		keys[index[op.Key]] = append(keys[index[op.Key]], op)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%s has no operations", path)
	}
	for _, ops := range keys {
		sort.SliceStable(ops, func(i, j int) bool { return ops[i].CallNs < ops[j].CallNs })
	}
	sort.SliceStable(keys, func(i, j int) bool { return len(keys[i]) < len(keys[j]) })
	return keys, nil
}

// intervals converts the operations of one key for Porcupine. A refused write is left out, so any
// trace of it fails the check. An unacknowledged write returns after all other operations: it may
// take effect at any time after its call, and at the very end nobody can observe it.
func intervals(ops []operation) []porcupine.Operation {
	var endNs int64
	for _, op := range ops {
		if op.ReturnNs >= endNs {
			endNs = op.ReturnNs + 1
		}
	}
	var history []porcupine.Operation
	for _, op := range ops {
		if op.Outcome == "refused" || op.Outcome == "unknown" && op.Kind == "get" {
			continue
		}
		interval := porcupine.Operation{ClientId: op.Client, Input: op, Call: op.CallNs, Return: op.ReturnNs}
		if op.Outcome == "unknown" || op.Outcome == "made" {
			interval.Return = endNs
		}
		history = append(history, interval)
	}
	return history
}

func explain(ops []operation, diagram string) error {
	fmt.Printf("key %s is not linearizable (call and return in ms):\n", ops[0].Key)
	for _, op := range ops {
		fmt.Printf("%10.3f %10.3f  client %d  node-%d  %s  %s\n", float64(op.CallNs)/1e6,
			float64(op.ReturnNs)/1e6, op.Client, op.Node, op, op.Error)
	}
	_, info := porcupine.CheckOperationsVerbose(model, intervals(ops), timeoutPerKey)
	return porcupine.VisualizePath(model, info, diagram)
}

// check returns whether the history in the file is linearizable.
func check(path string) (bool, error) {
	keys, err := load(path)
	if err != nil {
		return false, err
	}
	var failed [][]operation
	count := 0
	for _, ops := range keys {
		count += len(ops)
		switch porcupine.CheckOperationsTimeout(model, intervals(ops), timeoutPerKey) {
		case porcupine.Illegal:
			failed = append(failed, ops)
		case porcupine.Unknown:
			return false, fmt.Errorf("no verdict on key %s within %s", ops[0].Key, timeoutPerKey)
		}
	}
	if len(failed) == 0 {
		fmt.Printf("linearizable: %d operations on %d keys\n", count, len(keys))
		return true, nil
	}
	err = explain(failed[0], path+".html")
	fmt.Printf("not linearizable: %d of %d keys\n", len(failed), len(keys))
	return false, err
}

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: tools/stress/porcupine/check HISTORY.jsonl")
		os.Exit(2)
	}
	linearizable, err := check(os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, "tools/stress/porcupine/check:", err)
		os.Exit(2)
	}
	if !linearizable {
		os.Exit(1)
	}
}
