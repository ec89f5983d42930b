// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"math/big"

	"google.golang.org/grpc/codes"

	"novakms"
)

// connected runs the orders for a connected client (tests/integration/sdk_app.py).
type connected struct {
	keys *keys
	kms  *novakms.ConnectedClient
}

// rowID has a String method that must not affect the user's key.
type rowID int64

func (rowID) String() string { return "a row" }

// obey returns nil for any other order.
func (c *connected) obey(ctx context.Context, o order) (_ object, err error) {
	var a struct {
		Socket, Name, KDF string
		Recipient         string
		ID                any
		Version           uint32
		Generation        *uint32
	}
	decoder := json.NewDecoder(bytes.NewReader(o.Request))
	decoder.UseNumber()
	decoder.Decode(&a) // Other orders have other types.
	if number, ok := a.ID.(json.Number); ok {
		a.ID = rowID(must(number.Int64()))
	}
	switch o.Method {
	case "Connect":
		c.kms, err = novakms.ConnectAt(ctx, a.Socket)
		return object{"ok": true}, err
	case "Wallet":
		wallet, err := c.kms.Wallet(ctx, a.Name, a.ID, &novakms.PinOptions{Version: a.Version})
		if err != nil {
			return nil, err
		}
		c.keys.signer = wallet
		return object{"name": wallet.PublicKey().Name, "address": wallet.Address()}, nil
	case "Export":
		file, err := must(c.kms.Wallet(ctx, a.Name, a.ID, nil)).Export(ctx, a.Recipient)
		return object{"hex": hex.EncodeToString(file)}, err
	case "CurrentSigner":
		signer, err := c.kms.Signer(ctx, a.Name, nil)
		if err != nil {
			return nil, err
		}
		return object{"version": signer.PublicKey().Version}, nil
	case "ForUser":
		if number, ok := a.ID.(rowID); ok {
			a.ID = big.NewInt(int64(number))
		}
		return forUser(ctx, c.kms.User(a.ID), a.Name), nil
	case "Defaults":
		named := novakms.Derivation{Generation: a.Generation}
		if a.KDF == "nova-v1" {
			named.KDF = novakms.NovaV1.Enum()
		}
		if _, err := c.kms.Client.Derive(ctx, "p", &novakms.DeriveOptions{KDF: novakms.NovaV2}); err == nil {
			panic("the embedded client guessed a generation")
		}
		must(c.kms.Derive(ctx, "p", &named))
		must(c.kms.BatchDerive(ctx, []novakms.DerivationSpec{{Path: "p", Derivation: named}, {Path: "p"}}))
		return object{"ok": true}, c.kms.Put(ctx, "k", nil, nil)
	case "BadIds":
		var all []codes.Code
		for _, bad := range []any{nil, "", true, 1.0, "\xff", []byte("42"), (*big.Int)(nil), new(string), struct{}{}} {
			all = append(all, codeOf(c.kms.Wallet(ctx, "users", bad, nil)),
				codeOf(c.kms.User(bad).Encrypt(ctx, "cards", nil, nil)),
				codeOf(c.kms.User(bad).BatchEncrypt(ctx, "cards", []novakms.CipherItem{{}})),
				codeOf(c.kms.User(bad).ComputeMAC(ctx, "hooks", nil)))
		}
		all = append(all, codeOf(c.kms.ComputeBareMAC(ctx, "hooks", nil, novakms.Newest)))
		return object{"codes": all}, nil
	}
	return nil, nil
}

func codeOf(_ any, err error) codes.Code {
	if err == nil {
		return codes.OK
	}
	return err.(*novakms.Error).Code
}

func forUser(ctx context.Context, user novakms.User, name string) object {
	text, row := []byte("text"), &novakms.CipherOptions{AssociatedData: []byte("row")}
	one := must(user.Encrypt(ctx, name, text, row))
	many := []novakms.CipherItem{{Data: must(user.BatchEncrypt(ctx, name, []novakms.CipherItem{{Data: text}}))[0].Bytes}}
	mac, bare := must(user.ComputeMAC(ctx, "sessions", text)), must(user.ComputeBareMAC(ctx, "sessions", text, 1))
	check(user.VerifyMAC(ctx, "sessions", text, mac, nil))
	check(user.VerifyMAC(ctx, "sessions", text, bare, &novakms.VerifyMACOptions{Version: 1}))
	return object{
		"macs": [][]byte{mac, bare},
		"ciphertexts": [][]byte{must(user.Rewrap(ctx, name, one, row)), must(user.BatchRewrap(ctx, name, many))[0].Bytes,
			must(user.GenerateDataKey(ctx, name, nil)).Ciphertext},
		"plaintexts": [][]byte{must(user.Decrypt(ctx, name, one, &novakms.DecryptOptions{AssociatedData: row.AssociatedData})),
			must(user.BatchDecrypt(ctx, name, many))[0].Bytes},
		"publicKeys": [][]byte{must(user.Sign(ctx, "users", make([]byte, 32), nil)).PublicKey,
			must(user.GetPublicKey(ctx, "users", 0)).Raw,
			must(user.SignSchnorr(ctx, "users", make([]byte, 32), nil)).PublicKey,
			must(user.GetSchnorrKey(ctx, "users", nil)).PublicKey}}
}
