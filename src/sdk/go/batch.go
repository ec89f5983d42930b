// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"
	"time"

	pb "novakms/novakmsv1"
)

// KeySpec is one key of BatchDerive.
type KeySpec struct {
	Path string
	DeriveOptions
}

// Item is one write of BatchPut.
type Item struct {
	Key   string
	Value []byte
	TTL   time.Duration // 0 means that the value does not expire.
}

// Result is the output of one batch item, or its error.
type Result struct {
	Bytes []byte
	Err   error
}

// BatchDerive derives 1 to 256 keys in one call. The results are in the same order.
func (c *Client) BatchDerive(ctx context.Context, specs []KeySpec) (results []Result, err error) {
	items := make([]*pb.DeriveRequest, len(specs))
	for i, spec := range specs {
		if items[i], err = c.deriveRequest(spec.Path, spec.DeriveOptions); err != nil {
			return nil, err
		}
	}
	answer, err := c.stub.BatchDerive(ctx, &pb.BatchDeriveRequest{Items: items})
	for i, item := range answer.GetItems() {
		failure := itemError(item.Status)
		if failure == nil && i < len(items) && item.Generation != items[i].Generation {
			return nil, discard(item.Key, items[i].Generation)
		}
		results = append(results, Result{item.Key, failure})
	}
	return results, err
}

// BatchGet reads 1 to 256 values in one call. The results are in the same order.
func (c *Client) BatchGet(ctx context.Context, keys []string) (results []Result, err error) {
	request := &pb.BatchGetRequest{}
	for _, key := range keys {
		request.Keys = append(request.Keys, []byte(key))
	}
	answer, err := c.stub.BatchGet(ctx, request)
	for _, item := range answer.GetItems() {
		results = append(results, Result{item.Value, itemError(item.Status)})
	}
	return results, err
}

// BatchPut makes 1 to 256 writes in one call, but not as a transaction. It returns nil or an error
// for each item, in order.
func (c *Client) BatchPut(ctx context.Context, items []Item, options *WriteOptions) (results []error, err error) {
	request := &pb.BatchPutRequest{Durability: c.durabilityFor(orZero(options).Durability)}
	for _, item := range items {
		entry := &pb.BatchPutEntry{Key: []byte(item.Key), Value: item.Value}
		if entry.TtlMs, err = ttlMs(item.TTL); err != nil {
			return nil, err
		}
		request.Entries = append(request.Entries, entry)
	}
	answer, err := c.stub.BatchPut(ctx, request)
	for _, item := range answer.GetItems() {
		results = append(results, writeItemError(item))
	}
	return results, err
}
