// SPDX-License-Identifier: Apache-2.0

// Drives the Go SDK, or with a node's address as argument grpc-go with the generated stubs, in the
// conversation that tests/integration/sdk_drivers.py describes.
package main

import (
	"context"
	"encoding/json"
	"os"
	"os/signal"
	"syscall"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoregistry"
)

type order struct {
	Method, Dir string
	Request     json.RawMessage
	TimeoutMs   int64

	// For compound orders.
	Key, Name            string
	TTLMs, SkewMs        uint64
	Attempts, Count, UID int
}

type object = map[string]any

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func (o order) request() proto.Message {
	request := must(protoregistry.GlobalTypes.FindMessageByURL("novakms.v1." + o.Method + "Request")).New()
	check(protojson.Unmarshal(o.Request, request.Interface()))
	return request.Interface()
}

func response(message proto.Message) object {
	return object{"response": json.RawMessage(must(protojson.Marshal(message)))}
}

func main() {
	obey := sdk()
	if len(os.Args) > 1 {
		obey = newStock(os.Args[1]).obey
	}
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var o order
		check(input.Decode(&o))
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGUSR2)
		ctx, cancel := context.WithTimeout(ctx, time.Duration(o.TimeoutMs)*time.Millisecond)
		check(json.NewEncoder(os.Stdout).Encode(obey(ctx, o)))
		cancel()
		stop()
	}
}
