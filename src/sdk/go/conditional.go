// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"

	pb "novakms/novakmsv1"
)

// Version identifies one value of one key. HLC strictly increases per key, also across deletes.
type Version struct {
	HLC    uint64
	Writer [16]byte
}

// IsZero reports whether v is the zero Version, which no value has.
func (v Version) IsZero() bool { return v == Version{} }

// Condition is what must be true of a key for a write: a Version, Absent or Unconditional.
type Condition interface {
	fields() (pb.Condition, *pb.Stamp)
}

type fixedCondition pb.Condition

const (
	// Absent requires that the key holds no value. It is not allowed for DeleteIf.
	Absent = fixedCondition(pb.Condition_CONDITION_ABSENT)
	// Unconditional always holds. Unlike Put and Delete, the write is ordered with conditional writes.
	Unconditional = fixedCondition(pb.Condition_CONDITION_NONE)
)

func (c fixedCondition) fields() (pb.Condition, *pb.Stamp) { return pb.Condition(c), nil }

func (v Version) fields() (pb.Condition, *pb.Stamp) {
	return pb.Condition_CONDITION_VERSION, &pb.Stamp{Hlc: v.HLC, Writer: v.Writer[:]}
}

// Versioned is a value with its version.
type Versioned struct {
	Value   []byte
	Version Version
	Expires time.Time // Zero means never.
	MayMiss bool      // The node may lack an earlier plain write of this application.
}

// PutIfOptions are the options of PutIf.
type PutIfOptions struct {
	TTL    time.Duration // 0 means that the value does not expire.
	OrSame bool          // Also succeed if the key already holds this value. For retries after an unknown outcome.
}

// GetLatest is a linearizable read. It returns the current value and its version, or ErrNotFound.
func (c *Client) GetLatest(ctx context.Context, key string) (Versioned, error) {
	r, err := c.stub.GetLatest(ctx, &pb.GetLatestRequest{Key: []byte(key)})
	if err != nil {
		return Versioned{}, err
	}
	return Versioned{r.Value, versionOf(r.Version), moment(r.ExpiresUnixMs), r.MayMiss}, nil
}

// PutIf stores a value if the condition holds. Otherwise it returns ErrConditionFailed.
func (c *Client) PutIf(ctx context.Context, key string, value []byte, condition Condition,
	options *PutIfOptions) (_ Versioned, err error) {
	o := orZero(options)
	request := &pb.PutIfRequest{Key: []byte(key), Value: value, OrSame: o.OrSame}
	if request.TtlMs, err = ttlMs(o.TTL); err != nil {
		return Versioned{}, err
	}
	if request.Condition, request.Version, err = conditionFields(condition); err != nil {
		return Versioned{}, err
	}
	r, err := c.stub.PutIf(ctx, request)
	if err != nil {
		return Versioned{}, err
	}
	return Versioned{value, versionOf(r.Version), moment(r.ExpiresUnixMs), r.MayMiss}, nil
}

// DeleteIf deletes a value if the condition holds. Otherwise it returns ErrConditionFailed. It reports
// whether the key held a value.
func (c *Client) DeleteIf(ctx context.Context, key string, condition Condition) (_ bool, err error) {
	request := &pb.DeleteIfRequest{Key: []byte(key)}
	if request.Condition, request.Version, err = conditionFields(condition); err != nil {
		return false, err
	}
	response, err := c.stub.DeleteIf(ctx, request)
	return response.GetExisted(), err
}

func conditionFields(condition Condition) (pb.Condition, *pb.Stamp, error) {
	if condition == nil {
		return 0, nil, &Error{Code: codes.InvalidArgument,
			Message: "condition: must be a Version, Absent or Unconditional"}
	}
	kind, version := condition.fields()
	return kind, version, nil
}

func versionOf(stamp *pb.Stamp) Version {
	version := Version{HLC: stamp.GetHlc()}
	copy(version.Writer[:], stamp.GetWriter())
	return version
}

// versionOrAbsent returns the condition that a key is unchanged since a read that returned v.
func versionOrAbsent(v Version) Condition {
	if v.IsZero() {
		return Absent
	}
	return v
}
