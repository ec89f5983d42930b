// SPDX-License-Identifier: Apache-2.0

// Package novakms is the Go client of Nova KMS. It derives keys, signs, encrypts and stores data for an
// enclave application, through the local novakms-agent. Start with Connect.
//
// Paths and keys are strings, which may hold any bytes. Options may be nil. A call whose context
// has no deadline times out after 10 seconds.
package novakms

import (
	"context"
	"fmt"
	"math"
	"os"
	"time"

	"google.golang.org/grpc/codes"

	pb "novakms/novakmsv1"
)

// KDF is a key derivation function.
type KDF = pb.Kdf

const (
	NovaV1 = pb.Kdf_KDF_NOVA_V1 // Compatible with the Python and Rust nodes: ("a:b", "") and ("a", "b") yield one key.
	NovaV2 = pb.Kdf_KDF_NOVA_V2 // Different inputs always yield different keys.
)

// Durability says which nodes must have a write before it is acknowledged.
type Durability = pb.Durability

const (
	Local   = pb.Durability_DURABILITY_LOCAL    // The called node.
	OnePeer = pb.Durability_DURABILITY_ONE_PEER // The called node and one other.
	Quorum  = pb.Durability_DURABILITY_QUORUM   // A majority of the nodes.
)

// DeriveOptions are the inputs of a derivation other than its path.
type DeriveOptions struct {
	Context    []byte
	Length     int    // 1 to 1024 bytes; 0 means 32.
	KDF        KDF    // The zero value is NovaV1, which a NovaV2 client refuses: see Client.With.
	Generation uint32 // Of the master secret.
}

// DerivedKey is the result of DeriveKey. Package fmt omits the key.
type DerivedKey struct {
	Key              []byte
	Generation       uint32
	NewestGeneration uint32 // The newest generation of the master secret that the node uses.
}

// Format implements fmt.Formatter.
func (k DerivedKey) Format(out fmt.State, _ rune) {
	fmt.Fprintf(out, "{Generation:%d NewestGeneration:%d}", k.Generation, k.NewestGeneration)
}

// PutOptions are the options of Put.
type PutOptions struct {
	TTL        time.Duration // 0 means that the value does not expire.
	Durability Durability    // The zero value, Local, means the client's default.
	OnlyNew    bool          // ErrAlreadyExists if the key holds a value.
}

// WriteOptions are the options of Delete and BatchPut.
type WriteOptions struct {
	Durability Durability // The zero value, Local, means the client's default.
}

// ReadOptions are the options of Read.
type ReadOptions struct {
	ProvenAbsence bool // Return ErrNotFound only if no Quorum write can have been missed.
}

// Value is the result of Read.
type Value struct {
	Value   []byte
	Expires time.Time // Zero means never.
	MayMiss bool      // The node may lack an earlier write of this application.
}

// Identity is the application as the registry lists it.
type Identity struct {
	Wallet                       string // 0x and 40 hex digits.
	AppID, VersionID, InstanceID uint64
}

// Usage is what the application stores on one node, and that node's limits.
type Usage struct {
	UsedBytes, QuotaBytes         uint64
	KeysAndSecretsBytes           uint64 // The part of UsedBytes that named keys and secrets take.
	ValueCount                    uint64
	TombstoneCount, MaxTombstones uint64
	TombstoneRetention            time.Duration
	MaxValueBytes                 uint64
	RateLimitPerMinute            uint64 // 0 means no limit.
}

// Client is safe for concurrent use. It connects on the first call and reconnects as needed.
type Client struct {
	channel    *channel
	stub       pb.KmsServiceClient
	keys       pb.KeyServiceClient
	durability Durability // For writes that name none.
	kdf        KDF        // For derivations without options.
	generation uint32     // The same.
	updates    *keyQueues // Only saves retries: the write's condition provides the atomicity.
	waiters    *keyQueues // Of locks.
	locks      *Client    // Has its own connection, so that renewals and releases do not queue behind other calls.
}

// New returns a client of the agent at $NOVAKMS_SOCKET, or else at /tmp/novakms-UID/agent.sock.
func New() (*Client, error) { return NewAt(defaultSocket()) }

// NewAt returns a client of the agent whose socket is at path.
func NewAt(path string) (*Client, error) { return open(newAgentSocket(path)), nil }

func defaultSocket() string {
	if path := os.Getenv("NOVAKMS_SOCKET"); path != "" {
		return path
	}
	return fmt.Sprintf("/tmp/novakms-%d/agent.sock", os.Geteuid())
}

func open(socket *agentSocket) *Client {
	client := newClient(socket)
	client.locks = newClient(socket)
	return client
}

func newClient(socket *agentSocket) *Client {
	channel := newChannel(socket)
	return &Client{channel: channel, stub: pb.NewKmsServiceClient(channel), keys: pb.NewKeyServiceClient(channel),
		updates: newKeyQueues(updateTurnMax), waiters: newKeyQueues(0)}
}

// Close closes the connections and cancels the calls in flight. It releases no lock.
func (c *Client) Close() error {
	c.locks.channel.Close()
	return c.channel.Close()
}

// Derive derives a key. The same arguments always yield the same key; nothing is stored.
func (c *Client) Derive(ctx context.Context, path string, options *DeriveOptions) ([]byte, error) {
	derived, err := c.DeriveKey(ctx, path, options)
	return derived.Key, err
}

// DeriveKey is like Derive, but also returns the newest generation of the master secret.
func (c *Client) DeriveKey(ctx context.Context, path string, options *DeriveOptions) (DerivedKey, error) {
	if options == nil {
		options = &DeriveOptions{KDF: c.kdf, Generation: c.generation}
	}
	request, err := c.deriveRequest(path, *options)
	if err != nil {
		return DerivedKey{}, err
	}
	response, err := c.stub.Derive(ctx, request)
	if err != nil {
		return DerivedKey{}, err
	}
	if response.Generation != request.Generation {
		return DerivedKey{}, discard(response.Key, request.Generation)
	}
	return DerivedKey{response.Key, response.Generation, response.NewestGeneration}, nil
}

// Put stores a value, replacing the key's previous value.
func (c *Client) Put(ctx context.Context, key string, value []byte, options *PutOptions) error {
	o := orZero(options)
	ttl, err := ttlMs(o.TTL)
	if err != nil {
		return err
	}
	_, err = c.stub.Put(ctx, &pb.PutRequest{
		Key: []byte(key), Value: value, TtlMs: ttl, Durability: c.durabilityFor(o.Durability), OnlyNew: o.OnlyNew})
	return err
}

// Get returns the key's value, or ErrNotFound.
func (c *Client) Get(ctx context.Context, key string) ([]byte, error) {
	read, err := c.Read(ctx, key, nil)
	return read.Value, err
}

// Read is like Get, but also returns the expiry and MayMiss.
func (c *Client) Read(ctx context.Context, key string, options *ReadOptions) (Value, error) {
	request := &pb.GetRequest{Key: []byte(key), ProvenAbsence: orZero(options).ProvenAbsence}
	answer, err := c.stub.Get(ctx, request)
	return Value{answer.GetValue(), moment(answer.GetExpiresUnixMs()), answer.GetMayMiss()}, err
}

// Delete deletes a value, and reports whether the node held one.
func (c *Client) Delete(ctx context.Context, key string, options *WriteOptions) (bool, error) {
	request := &pb.DeleteRequest{Key: []byte(key), Durability: c.durabilityFor(orZero(options).Durability)}
	answer, err := c.stub.Delete(ctx, request)
	return answer.GetExisted(), err
}

// WhoAmI returns this application's identity as the nodes see it.
func (c *Client) WhoAmI(ctx context.Context) (Identity, error) {
	me, err := c.stub.WhoAmI(ctx, &pb.WhoAmIRequest{})
	if err != nil {
		return Identity{}, err
	}
	return Identity{fmt.Sprintf("%#x", me.Wallet), me.AppId, me.VersionId, me.InstanceId}, nil
}

// Usage returns this application's usage and quota. It needs an agent and a node newer than 0.2.0.
func (c *Client) Usage(ctx context.Context) (Usage, error) {
	r, err := c.stub.GetUsage(ctx, &pb.GetUsageRequest{})
	if err != nil {
		return Usage{}, err
	}
	return Usage{r.UsedBytes, r.QuotaBytes, r.KeysAndSecretsBytes, r.ValueCount, r.TombstoneCount, r.MaxTombstones,
		time.Duration(r.TombstoneRetentionMs) * time.Millisecond, r.MaxValueBytes, r.RateLimitPerMinute}, nil
}

func orZero[T any](options *T) (zero T) {
	if options == nil {
		return zero
	}
	return *options
}

func (c *Client) deriveRequest(path string, o DeriveOptions) (*pb.DeriveRequest, error) {
	if o.KDF == NovaV1 && c.kdf != NovaV1 {
		return nil, errorf(codes.InvalidArgument, "KDF: this client uses NovaV2, so set KDF: NovaV2 in the "+
			"options; for a key of NovaV1, use the client that With(NovaV1, ...) returns")
	}
	if o.Generation == 0 && c.generation != 0 {
		return nil, errorf(codes.InvalidArgument, "Generation: is 0, but the application file has %d; "+
			"derive the key with the ConnectedClient, whose options can omit it", c.generation)
	}
	if o.Length < 0 || o.Length > math.MaxInt32 {
		return nil, &Error{Code: codes.InvalidArgument, Message: "length: must be 1 to 1024 bytes"}
	}
	return &pb.DeriveRequest{Path: []byte(path), Context: o.Context, Length: uint32(o.Length), Kdf: o.KDF,
		Generation: o.Generation}, nil
}

// discard wipes a key of the wrong generation. An older agent or node ignores the request's generation, and
// returns the key of generation 0.
func discard(key []byte, generation uint32) error {
	for i := range key {
		key[i] = 0
	}
	return errorf(codes.Unimplemented, "generation %d was not used; upgrade the agent and every node", generation)
}

// ttlMs rounds up, because 0 on the wire means that the value never expires.
func ttlMs(ttl time.Duration) (uint64, error) {
	if ttl < 0 {
		return 0, &Error{Code: codes.InvalidArgument, Message: "ttl: must not be negative; 0 means no expiry"}
	}
	const unit = uint64(time.Millisecond)
	return (uint64(ttl) + unit - 1) / unit, nil
}

func moment(unixMs uint64) time.Time {
	if unixMs == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(unixMs))
}
