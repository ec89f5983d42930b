// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"math/big"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/accounts"
	"github.com/ethereum/go-ethereum/accounts/abi"
	"github.com/ethereum/go-ethereum/accounts/abi/bind"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	ethcrypto "github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/rlp"
	"github.com/ethereum/go-ethereum/rpc"
	"github.com/ethereum/go-ethereum/signer/core/apitypes"
	"github.com/go-jose/go-jose/v3"
	"github.com/go-jose/go-jose/v3/cryptosigner"

	"novakms"
	"novakms/geth"
)

func ethereum(ctx context.Context, signer *novakms.Signer, a arguments) (object, error) {
	account, err := geth.NewAccount(signer)
	if err != nil {
		return nil, err
	}
	client, to, chainID := must(ethclient.Dial(a.URL)), common.HexToAddress(a.To), big.NewInt(a.ChainID)
	defer client.Close()
	options, gasPrice := must(account.Transactor(ctx, chainID)), big.NewInt(1e10)
	options.Value, options.GasLimit = big.NewInt(1), 100_000
	if _, err := options.Signer(to, types.NewTx(&types.LegacyTx{})); err != bind.ErrNotAuthorized {
		panic("the transactor signed for another account")
	}
	if _, err := account.Transactor(ctx, nil); err == nil {
		panic("the transactor needs no chain id")
	}
	payable := must(abi.JSON(strings.NewReader(`[{"type": "receive", "stateMutability": "payable"}]`)))
	contract := bind.NewBoundContract(to, payable, client, client, client)

	options.Nonce, options.GasPrice = big.NewInt(0), gasPrice
	legacy := must(contract.Transfer(options))
	accessList := must(account.SignTx(ctx, types.NewTx(&types.AccessListTx{
		Nonce: 1, To: &to, Value: options.Value, Gas: options.GasLimit, GasPrice: gasPrice}), chainID))
	check(client.SendTransaction(ctx, accessList))
	options.Nonce, options.GasPrice = big.NewInt(2), nil
	dynamicFee := must(contract.Transfer(options))

	// This go-ethereum has no type for an EIP-7702 transaction.
	authorization := must(account.SignAuthorization(ctx, chainID, to, 4))
	fields := []any{chainID, uint(3), gasPrice, gasPrice, options.GasLimit, to, options.Value, "", []any{},
		[]*geth.Authorization{&authorization}}
	encode := func() []byte { return append([]byte{4}, must(rlp.EncodeToBytes(fields))...) }
	signed := must(signer.SignDigest(ctx, ethcrypto.Keccak256(encode())))
	fields = append(fields, signed[64], new(big.Int).SetBytes(signed[:32]), new(big.Int).SetBytes(signed[32:64]))
	var setCode common.Hash
	check(must(rpc.Dial(a.URL)).Call(&setCode, "eth_sendRawTransaction", hexutil.Bytes(encode())))

	var typedData apitypes.TypedData
	check(json.Unmarshal(a.TypedData, &typedData))
	digest, _, err := apitypes.TypedDataAndHash(typedData)
	check(err)
	expected := func(digest []byte) []byte {
		signature := must(ethcrypto.Sign(digest, must(ethcrypto.ToECDSA(fromHex(a.PrivateKey)))))
		signature[64] += 27
		return signature
	}
	return object{
		"address": account.Address().Hex(),
		"hashes":  []common.Hash{legacy.Hash(), accessList.Hash(), dynamicFee.Hash(), setCode},
		"signatures": [][]byte{must(account.SignMessage(ctx, []byte(a.Message))),
			must(account.SignHash(ctx, common.BytesToHash(digest)))},
		"expected": [][]byte{expected(accounts.TextHash([]byte(a.Message))), expected(digest)}}, nil
}

// ed25519Options has the shape of ed25519.Options, which Go 1.19 lacks.
type ed25519Options struct {
	crypto.Hash
	Context string
}

// cryptoSigner returns a self-signed certificate and a JWT whose payload is the message.
func cryptoSigner(ctx context.Context, pinned *novakms.Signer, a arguments) (object, error) {
	signer, err := pinned.CryptoSigner(ctx)
	if err != nil {
		return nil, err
	}
	for _, unsupported := range []crypto.SignerOpts{crypto.SHA512_256, &ed25519Options{Context: "context"}} {
		if _, err := signer.Sign(nil, make([]byte, 32), unsupported); err == nil {
			panic("the signer ignored its options")
		}
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "app"}, IsCA: true,
		BasicConstraintsValid: true, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	certificate := must(x509.CreateCertificate(rand.Reader, template, template, signer.Public(), signer))
	key := jose.SigningKey{Algorithm: jose.SignatureAlgorithm(a.Algorithm), Key: cryptosigner.Opaque(signer)}
	token := must(must(jose.NewSigner(key, nil)).Sign([]byte(a.Message)))
	return object{"certificate": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})),
		"token": must(token.CompactSerialize())}, nil
}
