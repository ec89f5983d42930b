// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/proto"

	"novakms"
	pb "novakms/novakmsv1"
	"novakms/statement"
)

var keyTypes = []novakms.KeyType{
	"unknown", novakms.XAES256GCM, novakms.Secp256k1, novakms.Ed25519, novakms.P256, novakms.Age, novakms.HMACSHA256}

// arguments are the request of an order that is no method of the protocol.
type arguments struct {
	Name, Statement, Signer, URL, To, Message, PrivateKey, Algorithm string
	AppID                                                            uint64 `json:",string"`
	Version                                                          uint32
	ChainID                                                          int64
	Expected, Data                                                   []byte
	Signers                                                          map[uint32]string
	User                                                             any
	App                                                              *string
	IsDigest                                                         bool
	TypedData                                                        json.RawMessage
}

// keys runs the orders for named keys and secrets.
type keys struct {
	kms     *novakms.Client
	signer  *novakms.Signer
	schnorr *novakms.SchnorrSigner
}

// obey returns nil if the order is not about named keys.
func (k *keys) obey(ctx context.Context, o order) (_ object, err error) {
	read := func() (a arguments) {
		check(json.Unmarshal(o.Request, &a))
		return a
	}
	switch o.Method {
	case "Signer":
		a := read()
		k.signer, err = k.kms.Signer(ctx, a.Name, a.Version, &novakms.SignerOptions{ExpectedPublicKey: a.Expected})
		if err != nil {
			return nil, err
		}
		return publicKey(k.signer.PublicKey(), nil)
	case "SignerSign":
		a, sign := read(), k.signer.Sign
		if a.IsDigest {
			sign = k.signer.SignDigest
		}
		signature, err := sign(ctx, a.Data)
		return object{"signature": signature}, err
	case "Taproot", "Schnorr", "SchnorrSign", "Spend":
		return k.schnorrOrder(ctx, o)
	case "VerifyStatement":
		a := read()
		expected := statement.Expected{Signer: a.Signer, Signers: a.Signers, AppID: a.AppID, Name: a.Name,
			User: a.User, Version: a.Version}
		if number, ok := a.User.(float64); ok {
			expected.User = int64(number)
		}
		if a.App != nil {
			expected.App = []byte(*a.App)
		}
		return publicKey(statement.Verify([]byte(a.Statement), expected))
	case "Ethereum":
		return ethereum(ctx, k.signer, read())
	case "CryptoSigner":
		return cryptoSigner(ctx, k.signer, read())
	case "BatchEncrypt", "BatchDecrypt", "BatchRewrap":
		return k.batch(ctx, o)
	}
	return k.single(ctx, o.request())
}

func (k *keys) single(ctx context.Context, request proto.Message) (_ object, err error) {
	switch r := request.(type) {
	case *pb.CreateKeyRequest:
		options := novakms.CreateKeyOptions{Public: r.IsPublic, ExpectedPublicKey: r.ExpectedPublicKey}
		if given, ok := r.OptionalGeneration.(*pb.CreateKeyRequest_Generation); ok {
			options.Generation = &given.Generation
		}
		key, err := k.kms.CreateKey(ctx, r.Name, keyTypes[r.Type], &options)
		return response(&pb.CreateKeyResponse{Key: keyInfo(key.KeyInfo), Created: key.IsNew}), err
	case *pb.DescribeKeyRequest:
		key, err := k.kms.DescribeKey(ctx, r.Name)
		return response(&pb.DescribeKeyResponse{Key: keyInfo(key)}), err
	case *pb.ListKeysRequest:
		all, err := collect(k.kms.ListKeys(ctx))
		return response(&pb.ListKeysResponse{Keys: each(all, keyInfo)}), err
	case *pb.RotateKeyRequest:
		options := novakms.RotateKeyOptions{FromVersion: r.FromVersion, ConfirmReuse: r.ConfirmReuse}
		if given, ok := r.OptionalGeneration.(*pb.RotateKeyRequest_Generation); ok {
			options.Generation = &given.Generation
		}
		key, err := k.kms.RotateKey(ctx, r.Name, &options)
		return response(&pb.RotateKeyResponse{Key: keyInfo(key)}), err
	case *pb.DisableKeyRequest:
		key, err := k.kms.DisableKey(ctx, r.Name, r.Version)
		return response(&pb.DisableKeyResponse{Key: keyInfo(key)}), err
	case *pb.EncryptRequest:
		return ciphertext(k.kms.Encrypt(ctx, r.Name, r.Plaintext, &novakms.CipherOptions{AssociatedData: r.AssociatedData}))
	case *pb.RewrapRequest:
		return ciphertext(k.kms.Rewrap(ctx, r.Name, r.Ciphertext, &novakms.CipherOptions{AssociatedData: r.AssociatedData}))
	case *pb.DecryptRequest:
		options := novakms.DecryptOptions{AssociatedData: r.AssociatedData, Version: r.Version}
		plaintext, err := k.kms.Decrypt(ctx, r.Name, r.Ciphertext, &options)
		return response(&pb.DecryptResponse{Plaintext: plaintext}), err
	case *pb.GenerateDataKeyRequest:
		options := novakms.DataKeyOptions{AssociatedData: r.AssociatedData, Length: int(r.Length)}
		key, err := k.kms.GenerateDataKey(ctx, r.Name, &options)
		return printed(key, &pb.GenerateDataKeyResponse{
			Plaintext: key.Plaintext, Ciphertext: key.Ciphertext, Version: key.Version}), err
	case *pb.SignRequest:
		s, err := k.kms.Sign(ctx, r.Name, r.Input, &novakms.SignOptions{Version: r.Version, IsDigest: r.IsDigest})
		return response(&pb.SignResponse{
			Signature: s.Signature, Version: s.Version, Type: typeNumber(s.Type), PublicKey: s.PublicKey}), err
	case *pb.GetPublicKeyRequest:
		return publicKey(k.kms.GetPublicKey(ctx, r.Name, r.Version))
	case *pb.GetPublishedKeyRequest:
		return publicKey(k.kms.GetPublishedKey(ctx, r.AppId, r.Name, r.Version))
	case *pb.GetSecretRequest:
		secret, err := k.kms.GetSecret(ctx, r.Name)
		if err != nil {
			return nil, err
		}
		return printed(secret, &pb.GetSecretResponse{Value: secret.Value, Secret: secretInfo(secret.SecretInfo)}), nil
	case *pb.ListSecretsRequest:
		all, err := collect(k.kms.ListSecrets(ctx))
		return response(&pb.ListSecretsResponse{Secrets: each(all, secretInfo)}), err
	}
	return k.schnorrOrMAC(ctx, request)
}

func (k *keys) batch(ctx context.Context, o order) (object, error) {
	methods := map[string]func(context.Context, string, []novakms.CipherItem) ([]novakms.Result, error){
		"BatchEncrypt": k.kms.BatchEncrypt, "BatchDecrypt": k.kms.BatchDecrypt, "BatchRewrap": k.kms.BatchRewrap}
	r := order{Method: "BatchCipher", Request: o.Request}.request().(*pb.BatchCipherRequest)
	results, err := methods[o.Method](ctx, r.Name, each(r.Entries, func(e *pb.BatchCipherEntry) novakms.CipherItem {
		return novakms.CipherItem{Data: e.Input, AssociatedData: e.AssociatedData}
	}))
	return response(&pb.BatchCipherResponse{Items: each(results, func(r novakms.Result) *pb.BatchCipherItem {
		return &pb.BatchCipherItem{Output: r.Bytes, Status: itemStatus(r.Err)}
	})}), err
}

func collect[T any](iterate func(func(T, error) bool)) (all []T, err error) {
	iterate(func(item T, failed error) bool {
		if err = failed; err == nil {
			all = append(all, item)
		}
		return true
	})
	return all, err
}

func printed(value any, message proto.Message) object {
	result := response(message)
	result["printed"] = fmt.Sprintf("%v %+[1]v %#[1]v %[1]s %[1]x %s", value, must(json.Marshal(value)))
	return result
}

func typeNumber(keyType novakms.KeyType) pb.KeyType {
	for number, known := range keyTypes {
		if known == keyType {
			return pb.KeyType(number)
		}
	}
	return 0
}

func fromHex(text string) []byte { return must(hex.DecodeString(text[2:])) }

func keyInfo(k novakms.KeyInfo) *pb.KeyInfo {
	return &pb.KeyInfo{Name: k.Name, Type: typeNumber(k.Type), IsPublic: k.Public, NewestVersion: k.NewestVersion,
		LowestEnabledVersion: k.LowestEnabledVersion, Generation: k.Generation, CreatedUnixMs: unixMs(k.Created),
		ChangedUnixMs: unixMs(k.Changed)}
}

func secretInfo(s novakms.SecretInfo) *pb.SecretInfo {
	return &pb.SecretInfo{Name: s.Name, ValueBytes: uint64(s.Size), SetBy: fromHex(s.SetBy), Owner: fromHex(s.Owner),
		SetUnixMs: unixMs(s.SetAt)}
}

func ciphertext(data []byte, err error) (object, error) {
	if err != nil {
		return nil, err
	}
	return response(&pb.EncryptResponse{Ciphertext: data, Version: must(novakms.CiphertextVersion(data))}), nil
}

func publicKey(k novakms.PublicKey, err error) (object, error) {
	if err != nil {
		return nil, err
	}
	result := response(&pb.GetPublicKeyResponse{ChainId: k.ChainID, KmsRegistry: fromHex(k.KMSRegistry),
		Generation: k.Generation, AppId: k.AppID, Name: k.Name, Type: typeNumber(k.Type), Version: k.Version,
		PublicKey: k.Raw, Signature: k.Signature, Pem: k.PEM, Jwk: string(k.JWK), Address: k.Address})
	result["statement"] = string(k.Statement())
	return result, nil
}
