// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"bytes"
	"context"

	"google.golang.org/grpc/codes"

	pb "novakms/novakmsv1"
)

const (
	schnorrSignatureBytes = 64
	xOnlyKeyBytes         = 32
	scriptRootBytes       = 32
)

// BitcoinNetwork selects the prefix of a Taproot address.
type BitcoinNetwork string

const (
	Mainnet BitcoinNetwork = "mainnet" // bc1p...
	Testnet BitcoinNetwork = "testnet" // tb1p..., for testnet3 and testnet4.
	Signet  BitcoinNetwork = "signet"  // tb1p...
	Regtest BitcoinNetwork = "regtest" // bcrt1p...
)

var bitcoinNetworks = map[BitcoinNetwork]pb.BitcoinNetwork{
	Mainnet: pb.BitcoinNetwork_BITCOIN_NETWORK_MAINNET,
	Testnet: pb.BitcoinNetwork_BITCOIN_NETWORK_TESTNET,
	Signet:  pb.BitcoinNetwork_BITCOIN_NETWORK_SIGNET,
	Regtest: pb.BitcoinNetwork_BITCOIN_NETWORK_REGTEST,
}

// SchnorrOptions are the options of SignSchnorr.
type SchnorrOptions struct {
	Version uint32 // 0 means the application file's current version, or else the newest.
	Taproot bool   // Use the Taproot output key of BIP 341, in place of the key itself.
	// The Merkle root of the output's scripts, 32 bytes. Nil for an output without scripts (BIP 86). Needs Taproot.
	ScriptRoot []byte
}

// SchnorrKeyOptions are the options of GetSchnorrKey. The first three are as in SchnorrOptions.
type SchnorrKeyOptions struct {
	Version    uint32
	Taproot    bool
	ScriptRoot []byte
	Network    BitcoinNetwork // Of the address. Empty means Mainnet.
}

// SchnorrSignature is the result of SignSchnorr.
type SchnorrSignature struct {
	Signature []byte // 64 bytes.
	Version   uint32 // The version that signed.
	PublicKey []byte // As PublicKey.Raw.
	XOnlyKey  []byte // The 32 bytes that verify the signature.
}

// SchnorrKey is the result of GetSchnorrKey.
type SchnorrKey struct {
	Version   uint32
	PublicKey []byte // As PublicKey.Raw.
	XOnlyKey  []byte // The 32 bytes that verify the signatures. With Taproot, the output key.
	HasOddY   bool   // Of that key.
	Address   string // Empty without Taproot.
}

// SchnorrSigner makes BIP 340 signatures with one version and one tweak of a key, so that every signature
// fits XOnlyKey. It is safe for concurrent use.
type SchnorrSigner struct {
	signer   *Signer
	options  SchnorrOptions
	xOnlyKey []byte
}

// TaprootSigner signs the signature hash of a key path spend from its address.
type TaprootSigner struct {
	SchnorrSigner
	output SchnorrKey
}

// SignSchnorr signs a digest of 32 bytes with a Secp256k1 key, as in BIP 340. Prefer a signer's Taproot and
// Schnorr, which cannot mix up versions or tweaks.
func (c *Client) SignSchnorr(ctx context.Context, name string, digest []byte,
	options *SchnorrOptions) (SchnorrSignature, error) {
	o := orZero(options)
	if err := checkScriptRoot(o.ScriptRoot); err != nil {
		return SchnorrSignature{}, err
	}
	r, err := c.keys.SignSchnorr(ctx, &pb.SignSchnorrRequest{
		Name: name, Version: o.Version, Digest: digest, IsTaproot: o.Taproot, ScriptRoot: o.ScriptRoot})
	if err != nil {
		return SchnorrSignature{}, explainOldRelease(err)
	}
	return SchnorrSignature{r.Signature, r.Version, r.PublicKey, r.XOnlyKey}, nil
}

// GetSchnorrKey returns the x-only key that verifies SignSchnorr, and with Taproot the output's address.
func (c *Client) GetSchnorrKey(ctx context.Context, name string, options *SchnorrKeyOptions) (SchnorrKey, error) {
	o := orZero(options)
	network, ok := bitcoinNetworks[o.Network]
	if !ok && o.Network != "" {
		return SchnorrKey{}, networkError()
	}
	if err := checkScriptRoot(o.ScriptRoot); err != nil {
		return SchnorrKey{}, err
	}
	r, err := c.keys.GetSchnorrKey(ctx, &pb.GetSchnorrKeyRequest{
		Name: name, Version: o.Version, IsTaproot: o.Taproot, ScriptRoot: o.ScriptRoot, Network: network})
	if err != nil {
		return SchnorrKey{}, explainOldRelease(err)
	}
	return SchnorrKey{r.Version, r.PublicKey, r.XOnlyKey, r.HasOddY, r.Address}, nil
}

// Schnorr returns a BIP 340 signer of the untweaked Secp256k1 key: for Nostr, or for a Taproot script path.
func (s *Signer) Schnorr() (*SchnorrSigner, error) {
	if s.key.Type != Secp256k1 {
		return nil, errorf(codes.InvalidArgument, "signer: Schnorr signatures need a key of the type secp256k1")
	}
	return &SchnorrSigner{s, SchnorrOptions{Version: s.key.Version}, s.key.Raw[1 : 1+xOnlyKeyBytes]}, nil
}

// Taproot returns the Taproot address of the pinned version, with the signer that spends from it. scriptRoot
// is the Merkle root of the output's scripts, or nil for an output without scripts (BIP 86).
func (s *Signer) Taproot(ctx context.Context, network BitcoinNetwork, scriptRoot []byte) (*TaprootSigner, error) {
	if _, err := s.Schnorr(); err != nil {
		return nil, err
	}
	if network == "" {
		return nil, networkError()
	}
	output, err := s.client.GetSchnorrKey(ctx, s.name, &SchnorrKeyOptions{s.key.Version, true, scriptRoot, network})
	switch {
	case err != nil:
		return nil, err
	case !bytes.Equal(output.PublicKey, s.key.Raw) || output.Version != s.key.Version:
		return nil, keyChangedError(s.key)
	case len(output.XOnlyKey) != xOnlyKeyBytes || output.Address == "":
		return nil, errorf(codes.Internal, "the node's response has no Taproot output")
	}
	options := SchnorrOptions{s.key.Version, true, clone(scriptRoot)}
	return &TaprootSigner{SchnorrSigner{s, options, output.XOnlyKey}, output}, nil
}

// XOnlyKey returns the 32 bytes that verify the signatures: a Nostr public key, or a Taproot output key.
func (s *SchnorrSigner) XOnlyKey() []byte { return clone(s.xOnlyKey) }

// Sign signs 32 bytes, and returns 64. It returns ErrKeyChanged if the node signed with another key.
func (s *SchnorrSigner) Sign(ctx context.Context, digest []byte) ([]byte, error) {
	key := s.signer.key
	signed, err := s.signer.client.SignSchnorr(ctx, s.signer.name, digest, &s.options)
	switch {
	case err != nil:
		return nil, err
	case !bytes.Equal(signed.PublicKey, key.Raw) || signed.Version != key.Version ||
		!bytes.Equal(signed.XOnlyKey, s.xOnlyKey):
		return nil, keyChangedError(key)
	case len(signed.Signature) != schnorrSignatureBytes:
		return nil, errorf(codes.Internal, "the node's signature has the wrong length")
	}
	return signed.Signature, nil
}

// Address returns the address whose funds this signer can spend.
func (t *TaprootSigner) Address() string { return t.output.Address }

// OutputScript returns the scriptPubKey of the address: OP_1, and a push of the output key.
func (t *TaprootSigner) OutputScript() []byte { return append([]byte{0x51, 0x20}, t.xOnlyKey...) }

// InternalKey returns the x-only key before the tweak, for a PSBT or a control block.
func (t *TaprootSigner) InternalKey() []byte { return clone(t.signer.key.Raw[1 : 1+xOnlyKeyBytes]) }

// HasOddY returns the parity of the output key, for the control block of a script path.
func (t *TaprootSigner) HasOddY() bool { return t.output.HasOddY }

// checkScriptRoot rejects an empty slice: on the wire it would select the output without scripts.
func checkScriptRoot(root []byte) error {
	if root != nil && len(root) != scriptRootBytes {
		return errorf(codes.InvalidArgument, "ScriptRoot: must be nil, or 32 bytes")
	}
	return nil
}

func networkError() error {
	return errorf(codes.InvalidArgument, "network: must be one of mainnet, testnet, signet, regtest")
}

func clone(data []byte) []byte { return append([]byte(nil), data...) }
