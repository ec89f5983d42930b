// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"
	"time"

	pb "novakms/novakmsv1"
)

const pageKeys = 250

// Entry is a listed key.
type Entry struct {
	Key     string
	Size    int       // The value's size in bytes.
	Expires time.Time // Zero means never.
}

// List iterates over the keys that start with prefix, in byte order, and fetches them page by page.
// An error is the last thing yielded. From Go 1.23 on:
//
//	for entry, err := range kms.List(ctx, "users/") { ... }
//
// Before that, call it with a function that returns whether to go on.
func (c *Client) List(ctx context.Context, prefix string) func(yield func(Entry, error) bool) {
	return func(yield func(Entry, error) bool) {
		var token []byte
		for more := true; more; more = len(token) > 0 {
			page, err := c.stub.List(ctx, &pb.ListRequest{Prefix: []byte(prefix), Limit: pageKeys, PageToken: token})
			if err != nil {
				yield(Entry{}, err)
				return
			}
			for _, e := range page.Entries {
				if !yield(Entry{string(e.Key), int(e.ValueBytes), moment(e.ExpiresUnixMs)}, nil) {
					return
				}
			}
			token = page.NextPageToken
		}
	}
}

// listByName iterates over pages of which each starts after the last name of the previous page.
func listByName[M interface{ GetName() string }, T any](convert func(M) T,
	fetch func(after string) (page []M, hasMore bool, err error)) func(yield func(T, error) bool) {
	return func(yield func(T, error) bool) {
		for after := ""; ; {
			page, hasMore, err := fetch(after)
			if err != nil {
				yield(*new(T), err)
				return
			}
			for _, message := range page {
				if !yield(convert(message), nil) {
					return
				}
				after = message.GetName()
			}
			if !hasMore || len(page) == 0 {
				return
			}
		}
	}
}
