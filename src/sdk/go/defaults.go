// SPDX-License-Identifier: Apache-2.0

package novakms

import "context"

// With returns a client that derives keys with kdf, and uses durability for writes whose options have the
// zero value, which is Local. New applications should use Connect instead. For a call with NovaV1 or
// Local, call With again: it is cheap, because both clients share their connections. Closing either closes
// both.
//
// DeriveOptions that are not nil must name NovaV2 again. An absent KDF looks like NovaV1, and a wrong guess
// would return another key, so a NovaV2 client refuses such options.
func (c *Client) With(kdf KDF, durability Durability) *Client {
	client := *c
	client.kdf, client.durability = kdf, durability
	return &client
}

// ConfiguredClient is the result of WithDefaults. Its options have no KDF. The embedded Client has its
// durability, but not its KDF: it derives NovaV1 keys by default.
type ConfiguredClient struct {
	*Client
	kdf KDF
}

// KeyOptions are DeriveOptions without the KDF.
type KeyOptions struct {
	Context    []byte
	Length     int    // 1 to 1024 bytes; 0 means 32.
	Generation uint32 // Of the master secret.
}

// KeyPath is one key of ConfiguredClient.BatchDerive.
type KeyPath struct {
	Path string
	KeyOptions
}

// WithDefaults is like With, but returns a separate type.
//
// Deprecated: Use With, whose result keeps its KDF when it is passed as a *Client. Code that has derived
// keys through the embedded Client must keep NovaV1 for them.
func (c *Client) WithDefaults(kdf KDF, durability Durability) *ConfiguredClient {
	return &ConfiguredClient{c.With(NovaV1, durability), kdf}
}

// Derive is Client.Derive with this client's KDF.
func (c *ConfiguredClient) Derive(ctx context.Context, path string, options *KeyOptions) ([]byte, error) {
	o := c.deriveOptions(orZero(options))
	return c.Client.Derive(ctx, path, &o)
}

// DeriveKey is Client.DeriveKey with this client's KDF.
func (c *ConfiguredClient) DeriveKey(ctx context.Context, path string, options *KeyOptions) (DerivedKey, error) {
	o := c.deriveOptions(orZero(options))
	return c.Client.DeriveKey(ctx, path, &o)
}

// BatchDerive is Client.BatchDerive with this client's KDF.
func (c *ConfiguredClient) BatchDerive(ctx context.Context, keys []KeyPath) ([]Result, error) {
	specs := make([]KeySpec, len(keys))
	for i, key := range keys {
		specs[i] = KeySpec{key.Path, c.deriveOptions(key.KeyOptions)}
	}
	return c.Client.BatchDerive(ctx, specs)
}

func (c *ConfiguredClient) deriveOptions(o KeyOptions) DeriveOptions {
	return DeriveOptions{Context: o.Context, Length: o.Length, KDF: c.kdf, Generation: o.Generation}
}

func (c *Client) durabilityFor(given Durability) Durability {
	if given == Local {
		return c.durability
	}
	return given
}
