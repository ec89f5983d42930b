// SPDX-License-Identifier: Apache-2.0

// The net/http service of tests/integration/sdk_services.py.
package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"strconv"
	"time"

	"novakms"
)

type line map[string]any

var kms = must(novakms.New()).With(novakms.NovaV2, novakms.Quorum)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// send ignores errors, because a disconnect cancels the request's context.
func send(w http.ResponseWriter, l line) {
	_ = json.NewEncoder(w).Encode(l)
	w.(http.Flusher).Flush()
}

func readCounter(ctx context.Context, key string) (int, novakms.Condition, error) {
	read, err := kms.GetLatest(ctx, key)
	if errors.Is(err, novakms.ErrNotFound) {
		return 0, novakms.Absent, nil
	}
	if err != nil {
		return 0, nil, err
	}
	return must(strconv.Atoi(string(read.Value))), read.Version, nil
}

func increment(ctx context.Context, key string, count int, condition novakms.Condition) (*int, error) {
	if _, err := kms.PutIf(ctx, key, []byte(strconv.Itoa(count+1)), condition, nil); err != nil {
		if err.(*novakms.Error).MaybeExecuted {
			return nil, nil
		}
		if !errors.Is(err, novakms.ErrConditionFailed) {
			return nil, err
		}
	}
	return &count, nil
}

func pay(w http.ResponseWriter, r *http.Request) (line, error) {
	ctx, cancel := context.WithTimeout(r.Context(), 5*time.Minute)
	defer cancel()
	order, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	lock, err := kms.Acquire(ctx, "locks/"+r.FormValue("account"), time.Hour, &novakms.LockOptions{KeepAlive: true})
	if err != nil {
		return nil, err
	}
	defer lock.Release(ctx)
	read, condition, err := readCounter(ctx, "counts/"+r.FormValue("account"))
	if err != nil {
		return nil, err
	}
	signed, err := kms.Sign(ctx, "receipts", order, nil)
	if err != nil {
		return nil, err
	}
	ciphertext, err := kms.Encrypt(ctx, "orders", order, nil)
	if err != nil {
		return nil, err
	}
	count, err := increment(ctx, "counts/"+r.FormValue("account"), read, condition)
	if err != nil {
		return nil, err
	}
	send(w, line{"token": fmt.Sprint(lock.Token()), "count": count})
	if r.FormValue("hold") == "1" {
		_, _ = kms.Sign(ctx, "receipts", order, nil) // For the disconnect to cancel.
		select {
		case <-ctx.Done():
		case <-lock.Lost():
		}
	}
	return line{"signature": hex.EncodeToString(signed.Signature), "ciphertext": hex.EncodeToString(ciphertext)}, nil
}

func main() {
	must(kms.CreateKey(context.Background(), "receipts", novakms.Ed25519, nil))
	must(kms.CreateKey(context.Background(), "orders", novakms.XAES256GCM, nil))
	http.HandleFunc("/pay", func(w http.ResponseWriter, r *http.Request) {
		result, err := pay(w, r)
		if err != nil {
			var failure *novakms.Error
			result = line{"error": err.Error(), "retryable": errors.As(err, &failure) && failure.Retryable()}
		}
		send(w, result)
	})
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	fmt.Println(listener.Addr().(*net.TCPAddr).Port)
	log.Fatal(http.Serve(listener, nil))
}
