// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"

	"google.golang.org/grpc/codes"

	"novakms/internal/names"
)

// User makes calls with one user's keys. It is a type, not an option, because an empty id in an option would
// look like a call without a user.
type User struct {
	client *Client
	id     string // Empty if the id was invalid.
}

// User selects a user. The id is a string of valid UTF-8 that is not empty, an integer or a *big.Int; 42 and
// "42" are the same user. With any other id, every call fails with the code InvalidArgument.
func (c *Client) User(id any) User { return User{c, names.UserID(id)} }

func (u User) key(name string) (string, error) {
	key, err := names.OfUser(name, u.id)
	if err != nil {
		return "", errorf(codes.InvalidArgument, "%v", err)
	}
	return key, nil
}

// Encrypt is Client.Encrypt with this user's key.
func (u User) Encrypt(ctx context.Context, name string, plaintext []byte, options *CipherOptions) ([]byte, error) {
	key, err := u.key(name)
	if err != nil {
		return nil, err
	}
	return u.client.Encrypt(ctx, key, plaintext, options)
}

// Decrypt is Client.Decrypt with this user's key.
func (u User) Decrypt(ctx context.Context, name string, ciphertext []byte, options *DecryptOptions) ([]byte, error) {
	key, err := u.key(name)
	if err != nil {
		return nil, err
	}
	return u.client.Decrypt(ctx, key, ciphertext, options)
}

// Rewrap is Client.Rewrap with this user's key.
func (u User) Rewrap(ctx context.Context, name string, ciphertext []byte, options *CipherOptions) ([]byte, error) {
	key, err := u.key(name)
	if err != nil {
		return nil, err
	}
	return u.client.Rewrap(ctx, key, ciphertext, options)
}

// GenerateDataKey is Client.GenerateDataKey with this user's key.
func (u User) GenerateDataKey(ctx context.Context, name string, options *DataKeyOptions) (DataKey, error) {
	key, err := u.key(name)
	if err != nil {
		return DataKey{}, err
	}
	return u.client.GenerateDataKey(ctx, key, options)
}

// BatchEncrypt is Client.BatchEncrypt with this user's key.
func (u User) BatchEncrypt(ctx context.Context, name string, items []CipherItem) ([]Result, error) {
	key, err := u.key(name)
	if err != nil {
		return nil, err
	}
	return u.client.BatchEncrypt(ctx, key, items)
}

// BatchDecrypt is Client.BatchDecrypt with this user's key.
func (u User) BatchDecrypt(ctx context.Context, name string, items []CipherItem) ([]Result, error) {
	key, err := u.key(name)
	if err != nil {
		return nil, err
	}
	return u.client.BatchDecrypt(ctx, key, items)
}

// BatchRewrap is Client.BatchRewrap with this user's key.
func (u User) BatchRewrap(ctx context.Context, name string, items []CipherItem) ([]Result, error) {
	key, err := u.key(name)
	if err != nil {
		return nil, err
	}
	return u.client.BatchRewrap(ctx, key, items)
}

// Sign is Client.Sign with this user's key.
func (u User) Sign(ctx context.Context, name string, data []byte, options *SignOptions) (Signature, error) {
	key, err := u.key(name)
	if err != nil {
		return Signature{}, err
	}
	return u.client.Sign(ctx, key, data, options)
}

// GetPublicKey is Client.GetPublicKey with this user's key.
func (u User) GetPublicKey(ctx context.Context, name string, version uint32) (PublicKey, error) {
	key, err := u.key(name)
	if err != nil {
		return PublicKey{}, err
	}
	return u.client.GetPublicKey(ctx, key, version)
}

// SignSchnorr is Client.SignSchnorr with this user's key.
func (u User) SignSchnorr(ctx context.Context, name string, digest []byte,
	options *SchnorrOptions) (SchnorrSignature, error) {
	key, err := u.key(name)
	if err != nil {
		return SchnorrSignature{}, err
	}
	return u.client.SignSchnorr(ctx, key, digest, options)
}

// GetSchnorrKey is Client.GetSchnorrKey with this user's key.
func (u User) GetSchnorrKey(ctx context.Context, name string, options *SchnorrKeyOptions) (SchnorrKey, error) {
	key, err := u.key(name)
	if err != nil {
		return SchnorrKey{}, err
	}
	return u.client.GetSchnorrKey(ctx, key, options)
}

// ComputeMAC is Client.ComputeMAC with this user's key.
func (u User) ComputeMAC(ctx context.Context, name string, message []byte) ([]byte, error) {
	key, err := u.key(name)
	if err != nil {
		return nil, err
	}
	return u.client.ComputeMAC(ctx, key, message)
}

// ComputeBareMAC is Client.ComputeBareMAC with this user's key.
func (u User) ComputeBareMAC(ctx context.Context, name string, message []byte, version uint32) ([]byte, error) {
	key, err := u.key(name)
	if err != nil {
		return nil, err
	}
	return u.client.ComputeBareMAC(ctx, key, message, version)
}

// VerifyMAC is Client.VerifyMAC with this user's key.
func (u User) VerifyMAC(ctx context.Context, name string, message, mac []byte, options *VerifyMACOptions) error {
	key, err := u.key(name)
	if err != nil {
		return err
	}
	return u.client.VerifyMAC(ctx, key, message, mac, options)
}
