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

func use(ctx context.Context, dev *novakmstest.DevKMS) (key []byte, address string, err error) {
	if dev.Connected == nil {
		key, err = dev.Client.Derive(ctx, "k", nil)
		return key, "", err
	}
	wallet, err := dev.Connected.Wallet(ctx, "users", 42, nil)
	if err != nil {
		return nil, "", err
	}
	key, err = dev.Connected.Derive(ctx, "k", nil)
	return key, wallet.Address(), err
}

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
	key, address, err := use(ctx, dev)
	if err != nil {
		t.Fatal(err)
	}
	json.NewEncoder(os.Stdout).Encode(map[string]string{
		"socket": dev.Socket, "devDir": dev.DevDir, "key": hex.EncodeToString(key) + address, "log": dev.Log()})
	bufio.NewReader(os.Stdin).ReadString('\n')
}
