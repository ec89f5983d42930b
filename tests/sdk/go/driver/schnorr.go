// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/chaincfg"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"
	"google.golang.org/protobuf/proto"

	"novakms"
	pb "novakms/novakmsv1"
)

// schnorrOrder runs the orders of tests/integration/sdk_schnorr.py that are no methods of the protocol.
func (k *keys) schnorrOrder(ctx context.Context, o order) (_ object, err error) {
	var a struct {
		Network                novakms.BitcoinNetwork
		Address                string
		ScriptRoot, Data, Leaf []byte
		Witness                [][]byte
	}
	check(json.Unmarshal(o.Request, &a))
	switch o.Method {
	case "Taproot":
		t, err := k.signer.Taproot(ctx, a.Network, a.ScriptRoot)
		if err != nil {
			return nil, err
		}
		k.schnorr = &t.SchnorrSigner
		return object{"xOnlyKey": t.XOnlyKey(), "address": t.Address(), "outputScript": t.OutputScript(),
			"internalKey": t.InternalKey(), "hasOddY": t.HasOddY()}, nil
	case "Schnorr":
		if k.schnorr, err = k.signer.Schnorr(); err != nil {
			return nil, err
		}
		return object{"xOnlyKey": k.schnorr.XOnlyKey()}, nil
	case "SchnorrSign":
		signature, err := k.schnorr.Sign(ctx, a.Data)
		return object{"signature": signature}, err
	}
	return spend(a.Address, a.Leaf, a.Witness), nil
}

// spend builds a transaction that spends from the address, and has btcd's script engine judge the witness.
func spend(address string, leaf []byte, witness [][]byte) object {
	const amount = 100_000
	network := map[string]*chaincfg.Params{"bc": &chaincfg.MainNetParams, "tb": &chaincfg.TestNet3Params,
		"bcrt": &chaincfg.RegressionNetParams}[address[:strings.IndexByte(address, '1')]]
	script := must(txscript.PayToAddrScript(must(btcutil.DecodeAddress(address, network))))
	funds := txscript.NewCannedPrevOutputFetcher(script, amount)
	tx := wire.NewMsgTx(2)
	tx.AddTxIn(wire.NewTxIn(&wire.OutPoint{Hash: [32]byte{1}}, nil, witness))
	tx.AddTxOut(wire.NewTxOut(amount-1000, script))
	hashes := txscript.NewTxSigHashes(tx, funds)
	sighash := must(txscript.CalcTaprootSignatureHash(hashes, txscript.SigHashDefault, tx, 0, funds))
	if leaf != nil {
		sighash = must(txscript.CalcTapscriptSignaturehash(hashes, txscript.SigHashDefault, tx, 0, funds,
			txscript.NewBaseTapLeaf(leaf)))
	}
	engine := must(txscript.NewEngine(script, tx, 0, txscript.StandardVerifyFlags, nil, hashes, amount, funds))
	return object{"script": script, "sighash": sighash, "isValid": engine.Execute() == nil}
}

// schnorrOrMAC returns nil for any other method.
func (k *keys) schnorrOrMAC(ctx context.Context, request proto.Message) (object, error) {
	switch r := request.(type) {
	case *pb.SignSchnorrRequest:
		s, err := k.kms.SignSchnorr(ctx, r.Name, r.Digest,
			&novakms.SchnorrOptions{Version: r.Version, Taproot: r.IsTaproot, ScriptRoot: r.ScriptRoot})
		return response(&pb.SignSchnorrResponse{
			Signature: s.Signature, Version: s.Version, PublicKey: s.PublicKey, XOnlyKey: s.XOnlyKey}), err
	case *pb.GetSchnorrKeyRequest:
		networks := []novakms.BitcoinNetwork{"", novakms.Testnet, novakms.Signet, novakms.Regtest}
		key, err := k.kms.GetSchnorrKey(ctx, r.Name, &novakms.SchnorrKeyOptions{
			Version: r.Version, Taproot: r.IsTaproot, ScriptRoot: r.ScriptRoot, Network: networks[r.Network]})
		return response(&pb.GetSchnorrKeyResponse{Version: key.Version, PublicKey: key.PublicKey,
			XOnlyKey: key.XOnlyKey, HasOddY: key.HasOddY, Address: key.Address}), err
	case *pb.ComputeMacRequest:
		if r.Version != 0 {
			mac, err := k.kms.ComputeBareMAC(ctx, r.Name, r.Message, r.Version)
			return response(&pb.ComputeMacResponse{Mac: mac}), err
		}
		mac, err := k.kms.ComputeMAC(ctx, r.Name, r.Message)
		return response(&pb.ComputeMacResponse{Mac: mac}), err
	case *pb.VerifyMacRequest:
		err := k.kms.VerifyMAC(ctx, r.Name, r.Message, r.Mac, &novakms.VerifyMACOptions{Version: r.Version})
		return response(&pb.VerifyMacResponse{}), err
	}
	return nil, nil
}
