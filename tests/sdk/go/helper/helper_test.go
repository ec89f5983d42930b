// SPDX-License-Identifier: Apache-2.0

// Runs the test helper as tests/sdk/python/helper.py describes. The manual's example is compiled
// into the same program, so this package has the example's name.
package app

import (
	"bufio"
	"context"
	"encoding/hex"
	"encoding/json"
	"os"
	"testing"
	"time"

	"novakms/novakmstest"
)

func TestHelper(t *testing.T) {
	var options struct {
		novakmstest.Options
		TimeoutMs time.Duration
	}
	if err := json.Unmarshal([]byte(os.Getenv("OPTIONS")), &options); err != nil {
		t.Fatal(err)
	}
	options.Timeout = options.TimeoutMs * time.Millisecond
	dev := novakmstest.Start(t, &options.Options)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	key, err := dev.Client.Derive(ctx, "k", nil)
	if err != nil {
		t.Fatal(err)
	}
	json.NewEncoder(os.Stdout).Encode(map[string]string{
		"socket": dev.Socket, "devDir": dev.DevDir, "key": hex.EncodeToString(key), "log": dev.Log()})
	bufio.NewReader(os.Stdin).ReadString('\n')
}
