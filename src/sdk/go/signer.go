// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"encoding/asn1"
	"fmt"
	"io"
	"math/big"
	"reflect"
	"regexp"

	"google.golang.org/grpc/codes"

	pb "novakms/novakmsv1"
)

// signingTypes has the lengths in bytes and the JWT algorithm for each type that can sign.
var signingTypes = map[KeyType]struct {
	publicKey, signature int
	algorithm            string
}{
	Secp256k1: {65, 65, "ES256K"},
	Ed25519:   {32, 64, "EdDSA"},
	P256:      {65, 64, "ES256"},
}

// SignOptions are the options of Client.Sign.
type SignOptions struct {
	Version  uint32 // 0 means the application file's current version, or else the newest.
	IsDigest bool   // For P256: the data is the message's SHA-256 digest.
}

// Signature is the result of Client.Sign.
type Signature struct {
	Signature []byte // Secp256k1: r, s and a recovery id of 0 or 1. P256: r and s. Ed25519: 64 bytes.
	Version   uint32 // The version that signed.
	Type      KeyType
	PublicKey []byte // As PublicKey.Raw.
}

// SignerOptions are the options of Client.Signer.
type SignerOptions struct {
	ExpectedPublicKey []byte // Unless nil: return ErrKeyChanged unless the version has this raw public key.
}

// Signer signs with one version of a named key, and returns ErrKeyChanged if the node signed with another
// key than the pinned key. It is safe for concurrent use.
type Signer struct {
	client *Client
	key    PublicKey
	name   string // The caller's, which may select a generation.
}

// Sign signs a digest of 32 bytes with a Secp256k1 key, or a message with an Ed25519 or P256 key.
func (c *Client) Sign(ctx context.Context, name string, data []byte, options *SignOptions) (Signature, error) {
	o := orZero(options)
	r, err := c.keys.Sign(ctx, &pb.SignRequest{Name: name, Version: o.Version, Input: data, IsDigest: o.IsDigest})
	if err != nil {
		return Signature{}, err
	}
	return Signature{r.Signature, r.Version, keyTypeOf(r.Type), r.PublicKey}, nil
}

// Signer pins a version of a signing key, and its public key. Newest pins the version that is newest now, so
// a wallet should name its version.
func (c *Client) Signer(ctx context.Context, name string, version uint32, options *SignerOptions) (*Signer, error) {
	expected := orZero(options).ExpectedPublicKey
	if err := checkExpectedKey(expected); err != nil {
		return nil, err
	}
	key, err := c.GetPublicKey(ctx, name, version)
	if err != nil {
		return nil, err
	}
	lengths, canSign := signingTypes[key.Type]
	switch {
	case !canSign:
		return nil, cannotSignError(name, key.Type)
	case len(key.Raw) != lengths.publicKey:
		return nil, errorf(codes.Internal, "the node's public key has the wrong length")
	case expected != nil && !bytes.Equal(key.Raw, expected):
		return nil, keyChangedError(key)
	}
	return &Signer{c, key, name}, nil
}

// PublicKey returns the pinned version and public key.
func (s *Signer) PublicKey() PublicKey {
	key := s.key
	key.Raw, key.Signature, key.JWK = clone(key.Raw), clone(key.Signature), clone(key.JWK)
	return key
}

// Address returns the Ethereum address of a Secp256k1 key, the Solana address of an Ed25519 key, and otherwise
// an empty string.
func (s *Signer) Address() string { return s.key.Address }

// Sign is Client.Sign with the pinned version.
func (s *Signer) Sign(ctx context.Context, data []byte) ([]byte, error) {
	return s.sign(ctx, data, false)
}

// SignDigest signs a digest of 32 bytes with a Secp256k1 key, or a SHA-256 digest with a P256 key.
func (s *Signer) SignDigest(ctx context.Context, digest []byte) ([]byte, error) {
	return s.sign(ctx, digest, true)
}

var ageRecipient = regexp.MustCompile(`^\s*(age|AGE)1\w+\s*$`)

// Export returns the private key as a binary age file. Only a key under ".export/" allows that. The recipient
// ("age1...") gets the wallet for good, so check first that it is the user's.
func (s *Signer) Export(ctx context.Context, recipient string) ([]byte, error) {
	// The agent would cut it at a NUL. The message omits it, because it may be the user's secret key.
	if !ageRecipient.MatchString(recipient) {
		return nil, errorf(codes.InvalidArgument, "recipient: must be one age recipient, age1...")
	}
	r, err := s.client.keys.ExportKey(ctx, &pb.ExportKeyRequest{Name: s.name, Version: s.key.Version, Recipient: recipient})
	switch {
	case err != nil:
		return nil, err
	case !bytes.Equal(r.PublicKey, s.key.Raw) || r.Version != s.key.Version:
		return nil, keyChangedError(s.key)
	}
	return r.AgeFile, nil
}

// CryptoSigner adapts a P256 or Ed25519 signer for crypto/x509, crypto/tls and JWT libraries. The interface
// has no context, so ctx applies to every later signature: pass context.Background() unless the result is
// short-lived.
func (s *Signer) CryptoSigner(ctx context.Context) (crypto.Signer, error) {
	if s.key.Type != P256 && s.key.Type != Ed25519 {
		return nil, errorf(codes.InvalidArgument, "signer: a crypto.Signer needs a key of the type p256 or ed25519")
	}
	return &cryptoSigner{ctx, s}, nil
}

func (s *Signer) sign(ctx context.Context, data []byte, isDigest bool) ([]byte, error) {
	signed, err := s.client.Sign(ctx, s.name, data, &SignOptions{s.key.Version, isDigest})
	switch {
	case err != nil:
		return nil, err
	case !bytes.Equal(signed.PublicKey, s.key.Raw) || signed.Version != s.key.Version || signed.Type != s.key.Type:
		return nil, keyChangedError(s.key)
	case len(signed.Signature) != signingTypes[s.key.Type].signature:
		return nil, errorf(codes.Internal, "the node's signature has the wrong length")
	}
	return signed.Signature, nil
}

func cannotSignError(name string, keyType KeyType) error {
	return errorf(codes.FailedPrecondition, "the key %q has the type %s, which cannot sign", name, keyType)
}

func keyChangedError(key PublicKey) error {
	return &Error{Code: codes.FailedPrecondition, kind: keyChanged, Message: fmt.Sprintf(
		"version %d of the key %q does not have the expected public key: check the app id, and that the "+
			"cluster has its original master secret", key.Version, key.Name)}
}

type cryptoSigner struct {
	ctx    context.Context
	signer *Signer
}

// Public returns an ed25519.PublicKey or an *ecdsa.PublicKey.
func (c *cryptoSigner) Public() crypto.PublicKey {
	key := c.signer.PublicKey()
	if key.Type == Ed25519 {
		return ed25519.PublicKey(key.Raw)
	}
	return &ecdsa.PublicKey{Curve: elliptic.P256(), X: integer(key.Raw[1:33]), Y: integer(key.Raw[33:])}
}

// Sign follows the standard library's keys: Ed25519 signs a message, and ECDSA signs a digest and returns DER.
func (c *cryptoSigner) Sign(_ io.Reader, data []byte, options crypto.SignerOpts) ([]byte, error) {
	if c.signer.key.Type == Ed25519 {
		if options != nil && (options.HashFunc() != 0 || hasContext(options)) {
			return nil, errorf(codes.InvalidArgument, "an ed25519 key signs neither a digest nor with a context")
		}
		return c.signer.Sign(c.ctx, data)
	}
	if options != nil {
		hash := options.HashFunc()
		if hash != crypto.SHA256 && hash != crypto.SHA384 && hash != crypto.SHA512 || len(data) != hash.Size() {
			return nil, errorf(codes.InvalidArgument, "a p256 key signs only SHA-256, SHA-384 and SHA-512 digests")
		}
		data = data[:32] // ECDSA uses as many leftmost bits as the curve's order has.
	}
	signature, err := c.signer.SignDigest(c.ctx, data)
	if err != nil {
		return nil, err
	}
	return asn1.Marshal(struct{ R, S *big.Int }{integer(signature[:32]), integer(signature[32:])})
}

// hasContext reports whether options ask for Ed25519ctx. It uses reflection because Go 1.19 has no
// ed25519.Options.
func hasContext(options crypto.SignerOpts) bool {
	value := reflect.Indirect(reflect.ValueOf(options))
	if value.Kind() != reflect.Struct {
		return false
	}
	field := value.FieldByName("Context")
	return field.Kind() == reflect.String && field.Len() > 0
}

func integer(bigEndian []byte) *big.Int { return new(big.Int).SetBytes(bigEndian) }
