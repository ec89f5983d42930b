// SPDX-License-Identifier: Apache-2.0

// The sequential specification of one key under PutIf, DeleteIf, GetLatest and Put with only_new, as
// proto/novakms/v1/kms.proto defines them. Porcupine searches for an order of the recorded operations
// that this model accepts. TTLs and unconditional writes are not modelled.

package main

import (
	"fmt"

	"github.com/anishathalye/porcupine"
)

// A version identifies one value of a key. The zero version means that none was reported.
type version struct {
	HLC    uint64 `json:"hlc"`
	Writer string `json:"writer"`
}

// An operation is one line of a history.
type operation struct {
	Client   int    `json:"client"`
	Node     int    `json:"node"`
	Key      string `json:"key"`
	CallNs   int64  `json:"call_ns"`
	ReturnNs int64  `json:"return_ns"`

	Kind      string  `json:"kind"`      // "get", "put" or "delete".
	Condition string  `json:"condition"` // Of a write: "absent", "version" or "none".
	Expected  version `json:"expected"`  // With the condition "version".
	OrSame    bool    `json:"or_same"`
	Value     string  `json:"value"` // The value that a put wrote or a get returned.

	// "ok"; "absent" or "present" if a read or a condition found the key so, or an unconditional
	// delete found no value; "made" if a write was decided but not acknowledged, so it must take
	// effect at some time; "unknown" if it may do so; "refused" if it must never take effect.
	Outcome string  `json:"outcome"`
	Version version `json:"version"` // The version in the response.
	Error   string  `json:"error"`   // For the reader only.
}

func (op operation) validate() error {
	switch op.Kind + " " + op.Condition {
	case "get ", "put absent", "put version", "put none", "delete version", "delete none":
	default:
		return fmt.Errorf("no operation has kind %q and condition %q", op.Kind, op.Condition)
	}
	switch op.Outcome {
	case "ok", "absent", "present", "made", "unknown", "refused":
	default:
		return fmt.Errorf("no outcome is called %q", op.Outcome)
	}
	if op.ReturnNs < op.CallNs {
		return fmt.Errorf("return_ns is before call_ns")
	}
	return nil
}

func (v version) String() string {
	return fmt.Sprintf("%d/%s", v.HLC, v.Writer)
}

func (op operation) String() string {
	text := op.Kind
	if op.Kind == "put" {
		text += " " + op.Value
	}
	switch op.Condition {
	case "absent":
		text += " if absent"
	case "version":
		text += " if version " + op.Expected.String()
	}
	if op.OrSame {
		text += " or same"
	}
	text += " -> " + op.Outcome
	if op.Kind == "get" && op.Outcome == "ok" {
		text += " " + op.Value
	}
	if op.Version != (version{}) {
		text += ", version " + op.Version.String()
	}
	return text
}

// A register is the state of one key.
type register struct {
	present bool
	value   string
	// Zero until a response reveals it: Put and a write with a lost response report no version.
	version version
	// The highest hlc of any version so far. Later versions must exceed it, also after a delete.
	fence uint64
}

// observe returns whether the current value can have the version that a response reported.
func (r register) observe(reported version) (bool, register) {
	switch {
	case !r.present:
		return false, r
	case reported == version{} || reported == r.version:
		return true, r
	case r.version != version{} || reported.HLC <= r.fence:
		return false, r
	}
	r.version, r.fence = reported, reported.HLC
	return true, r
}

// satisfies evaluates the condition of a write. A client learns the version that it expects from an
// earlier response, so a version that no response has revealed yet cannot match.
func (r register) satisfies(op operation) bool {
	switch op.Condition {
	case "absent":
		return !r.present
	case "version":
		return r.present && r.version == op.Expected
	}
	return true
}

func (r register) read(op operation) (bool, register) {
	if op.Outcome == "ok" && r.value == op.Value {
		return r.observe(op.Version)
	}
	return op.Outcome == "absent" && !r.present, r
}

func (r register) write(op operation) (bool, register) {
	succeeded := op.Outcome == "ok" || op.Outcome == "made" || op.Outcome == "unknown"
	switch {
	case r.satisfies(op) && op.Kind == "put" && succeeded:
		return register{present: true, value: op.Value, fence: r.fence}.observe(op.Version)
	case r.satisfies(op) && op.Kind == "delete":
		reported := op.Outcome == "ok" && r.present || op.Outcome == "absent" && !r.present
		return reported || op.Outcome == "made" || op.Outcome == "unknown", register{fence: r.fence}
	case r.satisfies(op):
		return false, r
	case op.Outcome == "unknown":
		return true, r
	case op.OrSame && r.present && r.value == op.Value:
		if !succeeded {
			return false, r
		}
		return r.observe(op.Version)
	case op.Outcome == "present":
		return r.observe(op.Version)
	}
	return op.Outcome == "absent" && !r.present, r
}

var model = porcupine.Model{
	Init: func() interface{} { return register{} },
	Step: func(state, input, _ interface{}) (bool, interface{}) {
		op := input.(operation)
		if op.Kind == "get" {
			return state.(register).read(op)
		}
		return state.(register).write(op)
	},
	DescribeOperation: func(input, _ interface{}) string { return input.(operation).String() },
	DescribeState: func(state interface{}) string {
		if r := state.(register); r.present {
			return r.value + ", version " + r.version.String()
		}
		return "absent"
	},
}
