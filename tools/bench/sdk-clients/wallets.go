// SPDX-License-Identifier: Apache-2.0

// The go-ethereum client of tools/bench/sdks: signs transactions for many users.
package main

import (
	"context"
	"crypto/ecdsa"
	"encoding/json"
	"log"
	"math/big"
	"os"
	"sort"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ethereum/go-ethereum/accounts/abi/bind"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"

	"novakms"
	"novakms/geth"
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
	ctx, chainID := context.Background(), big.NewInt(8453)
	kms, users := must(novakms.Connect(ctx)), must(strconv.Atoi(os.Getenv("USERS")))
	to := common.HexToAddress("0x1111111111111111111111111111111111111111")
	var nonces atomic.Uint64

	// signing returns a call that signs the next user's transaction.
	signing := func(accountOf func(user int) *bind.TransactOpts) func() {
		return func() {
			nonce := nonces.Add(1)
			account := accountOf(int(nonce) % users)
			signed := must(account.Signer(account.From, types.NewTx(&types.DynamicFeeTx{
				ChainID: chainID, Nonce: nonce, To: &to, Value: big.NewInt(1e15), Gas: 21_000,
				GasFeeCap: big.NewInt(2e9), GasTipCap: big.NewInt(1e6)})))
			must(signed.MarshalBinary())
		}
	}
	var keys []*ecdsa.PrivateKey
	openRemote := func(user int) *bind.TransactOpts {
		wallet := must(kms.Wallet(ctx, "users", "user-"+strconv.Itoa(user), nil))
		return must(must(geth.NewAccount(wallet)).Transactor(ctx, chainID))
	}
	openLocal := func(user int) *bind.TransactOpts {
		key := must(crypto.ToECDSA(crypto.FromECDSA(keys[user]))) // Computes the public key, as for a stored key.
		return must(bind.NewKeyedTransactorWithChainID(key, chainID))
	}
	var remote, local []*bind.TransactOpts
	for user := 0; user < users; user++ {
		keys = append(keys, must(crypto.GenerateKey()))
		remote, local = append(remote, openRemote(user)), append(local, openLocal(user))
	}

	calls := map[string]func(){
		"sign":                signing(func(user int) *bind.TransactOpts { return remote[user] }),
		"local sign":          signing(func(user int) *bind.TransactOpts { return local[user] }),
		"open and sign":       signing(openRemote),
		"local open and sign": signing(openLocal),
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
