// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"novakms/internal/base58"
	"novakms/internal/names"
	pb "novakms/novakmsv1"
)

// KeyType is the type of a named key.
type KeyType string

const (
	XAES256GCM KeyType = "xaes-256-gcm" // Authenticated encryption.
	Secp256k1  KeyType = "secp256k1"    // ECDSA as in Ethereum, and BIP 340.
	Ed25519    KeyType = "ed25519"      // RFC 8032.
	P256       KeyType = "p256"         // ECDSA with SHA-256, as in JWT's ES256 and X.509.
	Age        KeyType = "age"          // An X25519 recipient of age files.
	HMACSHA256 KeyType = "hmac-sha256"  // Message authentication.
)

// Newest, as a version of a named key, selects the newest version, or the application file's current version.
const Newest = 0

var keyTypes = map[KeyType]pb.KeyType{
	XAES256GCM: pb.KeyType_KEY_TYPE_XAES_256_GCM,
	Secp256k1:  pb.KeyType_KEY_TYPE_SECP256K1,
	Ed25519:    pb.KeyType_KEY_TYPE_ED25519,
	P256:       pb.KeyType_KEY_TYPE_P256,
	Age:        pb.KeyType_KEY_TYPE_AGE,
	HMACSHA256: pb.KeyType_KEY_TYPE_HMAC_SHA256,
}

// KeyInfo describes a named key.
type KeyInfo struct {
	Name                 string
	Type                 KeyType
	Public               bool // Anybody may read the key's public keys.
	NewestVersion        uint32
	LowestEnabledVersion uint32 // Lower versions are disabled.
	Generation           uint32
	Created, Changed     time.Time
}

// CreatedKey is the result of CreateKey.
type CreatedKey struct {
	KeyInfo
	IsNew bool // False if the key existed, or if the agent had to retry.
}

// CreateKeyOptions are the options of CreateKey.
type CreateKeyOptions struct {
	Public            bool   // Anybody may read the key's public keys.
	ExpectedPublicKey []byte // Unless nil: fail unless version 1 has this raw public key.
	// Of version 1; nil means the newest. In a cluster that has rotated and has lost data, a key without a
	// record needs this or ExpectedPublicKey.
	Generation *uint32
}

// RotateKeyOptions are the options of RotateKey.
type RotateKeyOptions struct {
	// Unless 0: return ErrConditionFailed unless this is the newest version. Makes the call safe to retry.
	FromVersion uint32
	// Nil means the newest. Set it to bring back a version that was lost.
	Generation *uint32
	// Rotate although the version may have been another key before a loss of data. Needs both other options.
	ConfirmReuse bool
}

// PublicKey is the public key of one version of a named key, and the cluster's signature over these facts.
type PublicKey struct {
	ChainID     uint64
	KMSRegistry string // 0x and 40 hex digits.
	Generation  uint32
	AppID       uint64
	Name        string
	Type        KeyType
	Version     uint32
	Raw         []byte // An uncompressed SEC 1 point for Secp256k1 and P256, otherwise 32 bytes.
	Signature   []byte

	PEM     string
	JWK     json.RawMessage
	Address string // Ethereum's address for Secp256k1, Solana's for Ed25519, the recipient for Age, otherwise empty.
}

// Statement returns the signed statement as JSON. Anybody can check it with the package novakms/statement.
// It returns nil for an imported key.
func (k PublicKey) Statement() []byte {
	if strings.HasPrefix(k.Name, ".import/") {
		return nil
	}
	return fmt.Appendf(nil, `{"chain_id": %d, "kms_registry": %q, "generation": %d, "app_id": %d, `+
		`"name": %q, "type": %q, "version": %d, "public_key": "0x%x", "signature": "0x%x"}`,
		k.ChainID, k.KMSRegistry, k.Generation, k.AppID, k.Name, k.Type, k.Version, k.Raw, k.Signature)
}

// CreateKey creates a named key. It succeeds if the key exists with the same type and Public, so call it at
// every start. Otherwise it returns ErrAlreadyExists.
func (c *Client) CreateKey(ctx context.Context, name string, keyType KeyType,
	options *CreateKeyOptions) (CreatedKey, error) {
	o := orZero(options)
	number, ok := keyTypes[keyType]
	if !ok {
		return CreatedKey{}, errorf(codes.InvalidArgument,
			"type: must be one of xaes-256-gcm, secp256k1, ed25519, p256, age, hmac-sha256")
	}
	if err := checkExpectedKey(o.ExpectedPublicKey); err != nil {
		return CreatedKey{}, err
	}
	request := &pb.CreateKeyRequest{
		Name: name, Type: number, IsPublic: o.Public, ExpectedPublicKey: o.ExpectedPublicKey}
	if o.Generation != nil {
		request.OptionalGeneration = &pb.CreateKeyRequest_Generation{Generation: *o.Generation}
	}
	r, err := c.keys.CreateKey(ctx, request)
	return CreatedKey{keyInfoOf(r.GetKey()), r.GetCreated()}, err
}

// DescribeKey returns a named key's type and versions, or ErrNotFound.
func (c *Client) DescribeKey(ctx context.Context, name string) (KeyInfo, error) {
	r, err := c.keys.DescribeKey(ctx, &pb.DescribeKeyRequest{Name: name})
	return keyInfoOf(r.GetKey()), err
}

// ListKeys iterates over the named keys in the order of their names, as List does.
func (c *Client) ListKeys(ctx context.Context) func(yield func(KeyInfo, error) bool) {
	return listByName(keyInfoOf, func(after string) ([]*pb.KeyInfo, bool, error) {
		page, err := c.keys.ListKeys(ctx, &pb.ListKeysRequest{After: after, Limit: pageKeys})
		return page.GetKeys(), page.GetHasMore(), err
	})
}

// RotateKey adds a version. Without FromVersion, a retry after MaybeExecuted can rotate twice.
func (c *Client) RotateKey(ctx context.Context, name string, options *RotateKeyOptions) (KeyInfo, error) {
	o := orZero(options)
	request := &pb.RotateKeyRequest{Name: name, FromVersion: o.FromVersion, ConfirmReuse: o.ConfirmReuse}
	if o.Generation != nil {
		request.OptionalGeneration = &pb.RotateKeyRequest_Generation{Generation: *o.Generation}
	}
	r, err := c.keys.RotateKey(ctx, request)
	return keyInfoOf(r.GetKey()), err
}

// DisableKey disables a version and all older ones. Only the application's owner can enable them again.
func (c *Client) DisableKey(ctx context.Context, name string, version uint32) (KeyInfo, error) {
	defer c.channel.forgetWallets()
	r, err := c.keys.DisableKey(ctx, &pb.DisableKeyRequest{Name: name, Version: version})
	return keyInfoOf(r.GetKey()), err
}

// GetPublicKey returns the public key of a version, which may be Newest, with the cluster's statement.
func (c *Client) GetPublicKey(ctx context.Context, name string, version uint32) (PublicKey, error) {
	return publicKeyOf(c.keys.GetPublicKey(ctx, &pb.GetPublicKeyRequest{Name: name, Version: version}))
}

// GetPublishedKey is GetPublicKey for any application. It returns ErrNotFound unless the key was created as
// Public. Version 0 is the newest, whatever an application file says.
func (c *Client) GetPublishedKey(ctx context.Context, appID uint64, name string,
	version uint32) (PublicKey, error) {
	request := &pb.GetPublishedKeyRequest{AppId: appID, Name: name, Version: version}
	return publicKeyOf(pb.NewPublicKeyServiceClient(c.channel).GetPublishedKey(ctx, request))
}

// checkName checks the request's name, if it has one. The agent would cut a name at a NUL, and so use another
// key.
func checkName(request any, refusesSelectors bool) error {
	named, ok := request.(interface{ GetName() string })
	if !ok {
		return nil
	}
	if parent, _, _ := strings.Cut(named.GetName(), "#"); refusesSelectors && strings.Contains(parent, "@") {
		return errorf(codes.InvalidArgument,
			"name: has an @, which would select another key. Pass a user's id to Wallet or User")
	}
	if !names.IsValid(names.TrimSelector(named.GetName())) {
		return errorf(codes.InvalidArgument, names.Rule)
	}
	return nil
}

// checkExpectedKey rejects an empty slice: on the wire it would turn the check off.
func checkExpectedKey(raw []byte) error {
	if raw != nil && len(raw) == 0 {
		return errorf(codes.InvalidArgument, "ExpectedPublicKey: must be nil, or the bytes of a raw public key")
	}
	return nil
}

func keyTypeOf(number pb.KeyType) KeyType {
	for keyType, known := range keyTypes {
		if known == number {
			return keyType
		}
	}
	return "unknown" // A later node may have more types.
}

func keyInfoOf(k *pb.KeyInfo) KeyInfo {
	if k == nil {
		return KeyInfo{}
	}
	return KeyInfo{k.Name, keyTypeOf(k.Type), k.IsPublic, k.NewestVersion, k.LowestEnabledVersion, k.Generation,
		moment(k.CreatedUnixMs), moment(k.ChangedUnixMs)}
}

func publicKeyOf(r *pb.GetPublicKeyResponse, err error) (PublicKey, error) {
	if err != nil {
		return PublicKey{}, err
	}
	if keyTypeOf(r.Type) == Ed25519 {
		r.Address = base58.Encode(r.PublicKey)
	}
	return PublicKey{r.ChainId, fmt.Sprintf("%#x", r.KmsRegistry), r.Generation, r.AppId, r.Name,
		keyTypeOf(r.Type), r.Version, r.PublicKey, r.Signature, r.Pem, json.RawMessage(r.Jwk), r.Address}, nil
}
