// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"

	"google.golang.org/grpc/codes"

	pb "novakms/novakmsv1"
)

const (
	macBytes     = 37
	bareMACBytes = 32
)

// VerifyMACOptions are the options of VerifyMAC.
type VerifyMACOptions struct {
	Version uint32 // Required for a bare MAC. Otherwise 0, or the only version that is accepted.
}

// ComputeMAC authenticates up to 1 MiB with the current version of an HMACSHA256 key. The 37 bytes name that
// version, so VerifyMAC accepts them after a rotation.
func (c *Client) ComputeMAC(ctx context.Context, name string, message []byte) ([]byte, error) {
	return c.computeMAC(ctx, name, Newest, message)
}

// ComputeBareMAC returns the 32 bytes of HMAC-SHA-256, for a format that has no room for more. They do not name
// their version, so it cannot be Newest, and VerifyMAC needs it too.
func (c *Client) ComputeBareMAC(ctx context.Context, name string, message []byte, version uint32) ([]byte, error) {
	if version == Newest {
		return nil, errorf(codes.InvalidArgument, "version: a bare MAC needs a version of 1 or more")
	}
	mac, err := c.computeMAC(ctx, name, version, message)
	if err != nil {
		return nil, err
	}
	return mac[macBytes-bareMACBytes:], nil
}

// VerifyMAC returns nil only if the MAC is valid. The error's code is InvalidArgument if the MAC is not
// authentic, and FailedPrecondition if its version is retired or disabled. Other codes are no verdict on the MAC.
func (c *Client) VerifyMAC(ctx context.Context, name string, message, mac []byte, options *VerifyMACOptions) error {
	version := orZero(options).Version
	r, err := c.keys.VerifyMac(ctx, &pb.VerifyMacRequest{Name: name, Version: version, Message: message, Mac: mac})
	switch {
	case err != nil:
		return explainOldRelease(err)
	case r.Version == 0 || version != 0 && r.Version != version: // An empty message parses as any response.
		return errorf(codes.Internal, "the node's response lacks the MAC's version, or has another")
	}
	return nil
}

func (c *Client) computeMAC(ctx context.Context, name string, version uint32, message []byte) ([]byte, error) {
	r, err := c.keys.ComputeMac(ctx, &pb.ComputeMacRequest{Name: name, Version: version, Message: message})
	switch {
	case err != nil:
		return nil, explainOldRelease(err)
	case len(r.Mac) != macBytes || version != Newest && r.Version != version:
		return nil, errorf(codes.Internal, "the node's MAC has the wrong length or version")
	}
	return r.Mac, nil
}
