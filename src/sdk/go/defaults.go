// SPDX-License-Identifier: Apache-2.0

package novakms

import "context"

// ConfiguredClient is a Client with its own KDF and default durability.
//
// It is a separate type because NovaV1 is the zero value of DeriveOptions.KDF: a client could not tell a
// call that asks for NovaV1 from one that names no KDF, and would return the wrong key. Its options
// therefore have no KDF. Code that is given the embedded Client keeps its keys, and uses the durability.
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

// WithDefaults returns a client that derives keys with kdf, and uses durability for writes whose options
// have the zero value, which is Local. New applications should pass NovaV2 and Quorum. For a call with
// another KDF or with Local, call WithDefaults again: it is cheap, because both clients share one
// connection. Closing either closes both.
func (c *Client) WithDefaults(kdf KDF, durability Durability) *ConfiguredClient {
	client := *c
	client.durability = durability
	return &ConfiguredClient{&client, kdf}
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
