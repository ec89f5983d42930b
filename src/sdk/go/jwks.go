// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"strconv"

	"google.golang.org/grpc/codes"
)

// JWKS is a JSON Web Key Set (RFC 7517). Encode it with encoding/json.
type JWKS struct {
	Keys []map[string]string `json:"keys"`
}

// KID returns the key id for a JWT's header, under which Client.JWKS lists this version.
func (k PublicKey) KID() string { return strconv.FormatUint(uint64(k.Version), 10) }

// KID returns the key id of the pinned version.
func (s *Signer) KID() string { return s.key.KID() }

// Thumbprint returns the key's SHA-256 thumbprint (RFC 7638), or an empty string if its JWK is malformed.
func (k PublicKey) Thumbprint() string {
	var jwk map[string]string
	if json.Unmarshal(k.JWK, &jwk) != nil {
		return ""
	}
	return thumbprint(jwk)
}

// WithThumbprints returns a copy whose key ids are thumbprints, which stay unique in a set that joins keys.
func (s JWKS) WithThumbprints() JWKS {
	keys := make([]map[string]string, len(s.Keys))
	for i, jwk := range s.Keys {
		keys[i] = map[string]string{}
		for name, value := range jwk {
			keys[i][name] = value
		}
		keys[i]["kid"] = thumbprint(jwk)
	}
	return JWKS{keys}
}

func thumbprint(jwk map[string]string) string {
	required := map[string]string{"crv": jwk["crv"], "kty": jwk["kty"], "x": jwk["x"]}
	if y, ok := jwk["y"]; ok {
		required["y"] = y
	}
	text, _ := json.Marshal(required) // It sorts the names, and cannot fail for strings.
	digest := sha256.Sum256(text)
	return base64.RawURLEncoding.EncodeToString(digest[:])
}

// JWKS returns the public keys of a signing key's enabled versions, oldest first. It makes one call for each
// version.
func (c *Client) JWKS(ctx context.Context, name string) (JWKS, error) {
	r, cancel := newRetry(ctx)
	defer cancel()
	info, err := c.DescribeKey(r.ctx, name)
	if err != nil {
		return JWKS{}, err
	}
	if _, canSign := signingTypes[info.Type]; !canSign {
		return JWKS{}, cannotSignError(name, info.Type)
	}
	keys := []map[string]string{}
	for version := info.LowestEnabledVersion; version <= info.NewestVersion; {
		key, failure := c.jwk(r, name, version)
		if failure == nil {
			keys, version = append(keys, key), version+1
			continue
		}
		if failure.(*Error).Code == codes.FailedPrecondition {
			if info, err = c.DescribeKey(r.ctx, name); err != nil {
				return JWKS{}, err
			}
		}
		if info.LowestEnabledVersion <= version {
			return JWKS{}, failure
		}
		// This version and all older ones were disabled meanwhile.
		keys, version = keys[:0], info.LowestEnabledVersion
	}
	return JWKS{keys}, nil
}

// jwk returns one entry of a set. It retries, because a key with many versions can reach the rate limit.
func (c *Client) jwk(r *retry, name string, version uint32) (map[string]string, error) {
	key, err := c.GetPublicKey(r.ctx, name, version)
	for err != nil && err.(*Error).Retryable() {
		if err := r.pause(err.(*Error)); err != nil {
			return nil, err
		}
		key, err = c.GetPublicKey(r.ctx, name, version)
	}
	if err != nil {
		return nil, err
	}
	var jwk map[string]string
	if json.Unmarshal(key.JWK, &jwk) != nil || jwk == nil {
		return nil, errorf(codes.Internal, "the node's JWK is malformed")
	}
	jwk["kid"], jwk["alg"], jwk["use"] = key.KID(), signingTypes[key.Type].algorithm, "sig"
	return jwk, nil
}
