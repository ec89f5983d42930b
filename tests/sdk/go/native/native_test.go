// SPDX-License-Identifier: Apache-2.0

// What only the Go SDK has, against the agent at $NOVAKMS_SOCKET.
package native

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"novakms"
)

func open(t *testing.T) (*novakms.Client, context.Context) {
	kms, err := novakms.New()
	expect(t, err, nil)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(func() { cancel(); kms.Close() })
	return kms, ctx
}

func expect(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("got %v, want %v", err, want)
	}
}

func TestABurstOfFirstCallsAndAListThatIsLeft(t *testing.T) {
	kms, ctx := open(t)
	var group sync.WaitGroup
	for n := 0; n < 1000; n++ {
		group.Add(1)
		go func(key string) {
			defer group.Done()
			expect(t, kms.Put(ctx, key, []byte(key), nil), nil)
			if value, err := kms.Get(ctx, key); !bytes.Equal(value, []byte(key)) {
				t.Error(key, value, err)
			}
		}(fmt.Sprint("burst/", n))
	}
	group.Wait()
	seen := 0
	kms.List(ctx, "burst/")(func(novakms.Entry, error) bool { seen++; return seen < 2 })
	if seen != 2 {
		t.Error("entries:", seen)
	}
}

func TestAClientsDefaults(t *testing.T) {
	kms, ctx := open(t)
	// A node without peers refuses OnePeer, which shows the durability that was sent.
	own := kms.WithDefaults(novakms.NovaV2, novakms.OnePeer)
	options := novakms.KeyOptions{Context: []byte("c"), Length: 16}
	for kdf, client := range map[novakms.KDF]*novakms.ConfiguredClient{
		novakms.NovaV2: own, novakms.NovaV1: own.WithDefaults(novakms.NovaV1, novakms.Local)} {
		want, err := kms.Derive(ctx, "p", &novakms.DeriveOptions{Context: options.Context, Length: 16, KDF: kdf})
		expect(t, err, nil)
		key, _ := client.Derive(ctx, "p", &options)
		batch, _ := client.BatchDerive(ctx, []novakms.KeyPath{{Path: "p", KeyOptions: options}})
		if !bytes.Equal(key, want) || len(batch) != 1 || !bytes.Equal(batch[0].Bytes, want) {
			t.Error("wrong key with", kdf)
		}
	}
	write := func(client *novakms.Client, durability novakms.Durability, want error) {
		expect(t, client.Put(ctx, "k", nil, &novakms.PutOptions{Durability: durability}), want)
		_, err := client.Delete(ctx, "k", &novakms.WriteOptions{Durability: durability})
		expect(t, err, want)
		_, err = client.BatchPut(ctx, []novakms.Item{{Key: "k"}}, &novakms.WriteOptions{Durability: durability})
		expect(t, err, want)
	}
	write(own.Client, 0, &novakms.Error{Code: codes.FailedPrecondition})
	write(own.Client, novakms.Quorum, nil)
	write(kms, 0, nil)
}

func TestAClientKeepsItsKDFAndNeverGuesses(t *testing.T) {
	kms, ctx := open(t)
	own, named := kms.With(novakms.NovaV2, novakms.Quorum), &novakms.DeriveOptions{KDF: novakms.NovaV2}
	v1, v2 := must(kms.Derive(ctx, "p", nil)), must(kms.Derive(ctx, "p", named))
	for row, keys := range [][2][]byte{
		{v2, must(own.Derive(ctx, "p", nil))},
		{v2, must(own.Derive(ctx, "p", named))},
		{v1, must(own.With(novakms.NovaV1, novakms.Local).Derive(ctx, "p", nil))},
		{v1, must(own.WithDefaults(novakms.NovaV1, novakms.Local).Derive(ctx, "p", nil))},
		{v1, must(kms.WithDefaults(novakms.NovaV2, novakms.Quorum).Client.Derive(ctx, "p", nil))}, // As in 0.2.0.
	} {
		if !bytes.Equal(keys[0], keys[1]) {
			t.Error("wrong key in row", row)
		}
	}
	_, err := own.Derive(ctx, "p", &novakms.DeriveOptions{KDF: novakms.NovaV1})
	expect(t, err, &novakms.Error{Code: codes.InvalidArgument})
	_, err = own.BatchDerive(ctx, []novakms.KeySpec{{Path: "p"}})
	expect(t, err, &novakms.Error{Code: codes.InvalidArgument})
}

func TestPrintingOmitsADerivedKey(t *testing.T) {
	key := novakms.DerivedKey{Key: []byte("secret")}
	for _, verb := range []string{"%v", "%+v", "%s", "%x"} {
		if text := fmt.Sprintf(verb, &key); strings.Contains(text, fmt.Sprintf(verb, key.Key)) {
			t.Error(text)
		}
	}
}

func TestP256SignsTheDigestsOfTLS12(t *testing.T) {
	kms, ctx := open(t)
	must(kms.CreateKey(ctx, t.Name(), novakms.P256, nil))
	key := must(must(kms.Signer(ctx, t.Name(), 1, nil)).CryptoSigner(ctx))
	for _, hash := range []crypto.Hash{crypto.SHA256, crypto.SHA384, crypto.SHA512} {
		digest := hash.New().Sum(nil)
		signature, err := key.Sign(nil, digest, hash)
		if !ecdsa.VerifyASN1(key.Public().(*ecdsa.PublicKey), digest, signature) {
			t.Error(hash, err)
		}
		_, err = key.Sign(nil, digest[1:], hash)
		expect(t, err, &novakms.Error{Code: codes.InvalidArgument})
	}
}

func TestErrorsIs(t *testing.T) {
	kms, ctx := open(t)
	_, err := kms.Get(ctx, "absent")
	expect(t, err, novakms.ErrNotFound)
	if errors.Is(err, novakms.ErrAlreadyExists) || errors.Is(err, context.Canceled) {
		t.Error("it is another error too:", err)
	}
	over, cancel := context.WithTimeout(ctx, 0)
	defer cancel()
	expect(t, kms.Put(over, "k", nil, nil), context.DeadlineExceeded)
	kms.Close()
	expect(t, kms.Put(ctx, "k", nil, nil), context.Canceled)
}

func TestNumbersDoNotComeToMeanSomethingElse(t *testing.T) {
	kms, ctx := open(t)
	invalid := &novakms.Error{Code: codes.InvalidArgument}
	expect(t, kms.Put(ctx, "k", nil, &novakms.PutOptions{TTL: -1}), invalid)
	_, err := kms.Derive(ctx, "p", &novakms.DeriveOptions{Length: 1 << 32})
	expect(t, err, invalid)
	expect(t, kms.Put(ctx, "brief", nil, &novakms.PutOptions{TTL: time.Nanosecond}), nil)
	if read, err := kms.Read(ctx, "brief", nil); err == nil && read.Expires.IsZero() {
		t.Error("a nanosecond became for ever")
	}
}

func TestAFunctionThatFailsIsNotRunAgain(t *testing.T) {
	kms, ctx := open(t)
	nested, calls := &novakms.Error{Code: codes.Unavailable}, 0
	_, err := kms.Update(ctx, "go/never", func([]byte, bool) ([]byte, error) { calls++; return nil, nested }, nil)
	if err != nested || calls != 1 {
		t.Error(err, calls)
	}
	_, err = kms.GetLatest(ctx, "go/never")
	expect(t, err, novakms.ErrNotFound)
}

func TestGoroutinesRenewOneLock(t *testing.T) {
	kms, ctx := open(t)
	lock, err := kms.Acquire(ctx, "go/lock", time.Hour, nil)
	if err != nil {
		t.Fatal(err)
	}
	var group sync.WaitGroup
	for n := 0; n < 20; n++ {
		group.Add(1)
		go func() {
			defer group.Done()
			expect(t, lock.Renew(ctx), nil)
			if lock.Remaining() == 0 {
				t.Error("the lease is over")
			}
		}()
	}
	group.Wait()
	expect(t, lock.Release(ctx), nil)
}
