// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	pb "novakms/novakmsv1"
)

const ciphertextBytesMin = 49

// CipherOptions are the options of Encrypt and Rewrap.
type CipherOptions struct {
	AssociatedData []byte // Authenticated, but not part of the ciphertext: decryption needs the same bytes.
}

// DecryptOptions are the options of Decrypt.
type DecryptOptions struct {
	AssociatedData []byte
	Version        uint32 // Only for an Age key. With 0, the node tries the 8 newest enabled versions.
}

// DataKeyOptions are the options of GenerateDataKey.
type DataKeyOptions struct {
	AssociatedData []byte
	Length         int // 16 to 1024 bytes; 0 means 32.
}

// DataKey is a random key, and the same key encrypted. Package fmt and JSON omit the plaintext.
type DataKey struct {
	Plaintext  []byte `json:"-"`
	Ciphertext []byte
	Version    uint32
}

// Format implements fmt.Formatter.
func (k DataKey) Format(out fmt.State, _ rune) {
	fmt.Fprintf(out, "{Ciphertext:%x Version:%d}", k.Ciphertext, k.Version)
}

// CipherItem is one plaintext of BatchEncrypt, or one ciphertext of BatchDecrypt or BatchRewrap. Package fmt
// and JSON omit its bytes.
type CipherItem struct {
	Data, AssociatedData []byte `json:"-"`
}

// Format implements fmt.Formatter.
func (i CipherItem) Format(out fmt.State, _ rune) { fmt.Fprintf(out, "{%d bytes}", len(i.Data)) }

// Encrypt encrypts up to 1 MiB with the current version of an XAES256GCM key.
func (c *Client) Encrypt(ctx context.Context, name string, plaintext []byte,
	options *CipherOptions) ([]byte, error) {
	r, err := c.keys.Encrypt(ctx, &pb.EncryptRequest{
		Name: name, Plaintext: plaintext, AssociatedData: orZero(options).AssociatedData})
	return r.GetCiphertext(), err
}

// Decrypt decrypts a result of Encrypt, or an age file. The error's code is InvalidArgument if the
// ciphertext is not authentic.
func (c *Client) Decrypt(ctx context.Context, name string, ciphertext []byte,
	options *DecryptOptions) ([]byte, error) {
	o := orZero(options)
	r, err := c.keys.Decrypt(ctx, &pb.DecryptRequest{
		Name: name, Ciphertext: ciphertext, AssociatedData: o.AssociatedData, Version: o.Version})
	return r.GetPlaintext(), err
}

// Rewrap re-encrypts a ciphertext with the current version. The plaintext stays in the node.
func (c *Client) Rewrap(ctx context.Context, name string, ciphertext []byte,
	options *CipherOptions) ([]byte, error) {
	r, err := c.keys.Rewrap(ctx, &pb.RewrapRequest{
		Name: name, Ciphertext: ciphertext, AssociatedData: orZero(options).AssociatedData})
	return r.GetCiphertext(), err
}

// GenerateDataKey returns a random key, and a ciphertext from which Decrypt recovers it.
func (c *Client) GenerateDataKey(ctx context.Context, name string, options *DataKeyOptions) (DataKey, error) {
	o := orZero(options)
	if o.Length < 0 || o.Length > math.MaxInt32 {
		return DataKey{}, errorf(codes.InvalidArgument, "length: must be 16 to 1024 bytes")
	}
	r, err := c.keys.GenerateDataKey(ctx, &pb.GenerateDataKeyRequest{
		Name: name, Length: uint32(o.Length), AssociatedData: o.AssociatedData})
	return DataKey{r.GetPlaintext(), r.GetCiphertext(), r.GetVersion()}, err
}

// BatchEncrypt encrypts 1 to 256 items in one call. The results are in the same order.
func (c *Client) BatchEncrypt(ctx context.Context, name string, items []CipherItem) ([]Result, error) {
	return batchCipher(ctx, c.keys.BatchEncrypt, name, items)
}

// BatchDecrypt decrypts 1 to 256 items in one call. The results are in the same order.
func (c *Client) BatchDecrypt(ctx context.Context, name string, items []CipherItem) ([]Result, error) {
	return batchCipher(ctx, c.keys.BatchDecrypt, name, items)
}

// BatchRewrap rewraps 1 to 256 items in one call. The results are in the same order.
func (c *Client) BatchRewrap(ctx context.Context, name string, items []CipherItem) ([]Result, error) {
	return batchCipher(ctx, c.keys.BatchRewrap, name, items)
}

// CiphertextVersion returns the key version that a ciphertext names, without a call. Only decryption proves
// it.
func CiphertextVersion(ciphertext []byte) (uint32, error) {
	if len(ciphertext) < ciphertextBytesMin || ciphertext[0] != 1 {
		return 0, errorf(codes.InvalidArgument, "ciphertext: must be a result of Encrypt, Rewrap or GenerateDataKey")
	}
	return binary.BigEndian.Uint32(ciphertext[5:]), nil
}

type batchMethod func(context.Context, *pb.BatchCipherRequest, ...grpc.CallOption) (*pb.BatchCipherResponse, error)

func batchCipher(ctx context.Context, method batchMethod, name string,
	items []CipherItem) (results []Result, err error) {
	request := &pb.BatchCipherRequest{Name: name}
	for _, item := range items {
		entry := &pb.BatchCipherEntry{Input: item.Data, AssociatedData: item.AssociatedData}
		request.Entries = append(request.Entries, entry)
	}
	response, err := method(ctx, request)
	for _, item := range response.GetItems() {
		results = append(results, Result{item.Output, itemError(item.Status)})
	}
	return results, err
}
