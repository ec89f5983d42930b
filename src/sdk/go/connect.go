// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"bytes"
	"context"

	"google.golang.org/grpc/codes"

	pb "novakms/novakmsv1"
)

// ConnectedClient is a client of an agent that has an application file. Its writes use Quorum, its derived
// keys use the file's KDF and generation, and it refuses selectors in the names of keys. Version 0 of a named
// key is the file's current version.
//
// The embedded Client has the same settings, so you can pass it to code that takes a *Client. It refuses
// DeriveOptions in which a zero could mean either the file's setting, or NovaV1 or generation 0.
type ConnectedClient struct {
	*Client
}

// Derivation has the inputs of a ConnectedClient's derivation other than its path.
type Derivation struct {
	Context    []byte
	Length     int     // 1 to 1024 bytes; 0 means 32.
	KDF        *KDF    // Nil means the file's. NovaV1.Enum() returns a pointer.
	Generation *uint32 // Of the master secret. Nil means the file's.
}

// DerivationSpec is one key of ConnectedClient.BatchDerive.
type DerivationSpec struct {
	Path string
	Derivation
}

// PinOptions are the options of ConnectedClient.Wallet and ConnectedClient.Signer.
type PinOptions struct {
	Version           uint32 // 0 means the file's current version.
	ExpectedPublicKey []byte // Unless nil: return ErrKeyChanged unless the version has this raw public key.
}

// Wallet is the signer of one user's key. Pass it to geth.NewAccount for go-ethereum.
type Wallet = Signer

// Connect connects to the agent that New would use, and reads the settings of its application file. The
// error's code is FailedPrecondition if the agent has no such file, and Unimplemented if it is too old.
func Connect(ctx context.Context) (*ConnectedClient, error) { return ConnectAt(ctx, defaultSocket()) }

// ConnectAt is Connect for the agent whose socket is at path.
func ConnectAt(ctx context.Context, path string) (*ConnectedClient, error) {
	socket := newAgentSocket(path)
	socket.refusesSelectors = true
	client := open(socket)
	app, err := pb.NewAgentServiceClient(client.channel).GetApplication(ctx, &pb.GetApplicationRequest{})
	if err != nil {
		client.Close()
		if failure, ok := err.(*Error); ok && failure.Code == codes.Unimplemented {
			failure.Message = "novakms-agent is too old for Connect: upgrade it to 0.4.0 or later, " +
				"and start it with --app FILE"
		}
		return nil, err
	}
	client.kdf, client.generation, client.durability = app.DeriveKdf, app.DeriveGeneration, Quorum
	return &ConnectedClient{client}, nil
}

// Wallet pins a version of one user's signing key, and its public key. The user's id is as for Client.User.
func (c *ConnectedClient) Wallet(ctx context.Context, name string, user any, options *PinOptions) (*Wallet, error) {
	key, err := c.User(user).key(name)
	if err != nil {
		return nil, err
	}
	o := orZero(options)
	cache, id := c.channel.wallets(), walletID{key, o.Version}
	if known := cache.find(id); known != nil && ctx.Err() == nil &&
		(o.ExpectedPublicKey == nil || bytes.Equal(o.ExpectedPublicKey, known.Raw)) {
		return &Wallet{c.Client, *known, key}, nil
	}
	wallet, err := c.Signer(ctx, key, options)
	if err != nil {
		cache.doubt(id)
		return nil, err
	}
	cache.add(id, wallet.key)
	return wallet, nil
}

// Signer pins a version of a signing key that is not per-user, and its public key.
func (c *ConnectedClient) Signer(ctx context.Context, name string, options *PinOptions) (*Signer, error) {
	o := orZero(options)
	return c.Client.Signer(ctx, name, o.Version, &SignerOptions{o.ExpectedPublicKey})
}

// Derive derives a key. The same arguments and file always yield the same key; nothing is stored.
func (c *ConnectedClient) Derive(ctx context.Context, path string, options *Derivation) ([]byte, error) {
	derived, err := c.DeriveKey(ctx, path, options)
	return derived.Key, err
}

// DeriveKey is like Derive, but also returns the newest generation of the master secret.
func (c *ConnectedClient) DeriveKey(ctx context.Context, path string, options *Derivation) (DerivedKey, error) {
	o := c.resolve(orZero(options))
	return c.literal().DeriveKey(ctx, path, &o)
}

// BatchDerive derives 1 to 256 keys in one call. The results are in the same order.
func (c *ConnectedClient) BatchDerive(ctx context.Context, keys []DerivationSpec) ([]Result, error) {
	specs := make([]KeySpec, len(keys))
	for i, key := range keys {
		specs[i] = KeySpec{key.Path, c.resolve(key.Derivation)}
	}
	return c.literal().BatchDerive(ctx, specs)
}

func (c *ConnectedClient) resolve(d Derivation) DeriveOptions {
	o := DeriveOptions{Context: d.Context, Length: d.Length, KDF: c.kdf, Generation: c.generation}
	if d.KDF != nil {
		o.KDF = *d.KDF
	}
	if d.Generation != nil {
		o.Generation = *d.Generation
	}
	return o
}

// literal returns a client for which the zeros in DeriveOptions mean NovaV1 and generation 0.
func (c *ConnectedClient) literal() *Client {
	client := *c.Client
	client.kdf, client.generation = NovaV1, 0
	return &client
}
