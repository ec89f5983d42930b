// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "novakms/novakmsv1"
)

// Error describes a failed call or batch item. Every error from a Client's calls is an *Error.
type Error struct {
	Code          codes.Code
	Message       string        // For people; branch on Code.
	RetryAfter    time.Duration // How long to wait before retrying.
	MaybeExecuted bool          // The write may have taken effect despite the error.
	MayMiss       bool          // The node may lack an earlier write of this application.
	// With ErrConditionFailed: the key's current version. Zero if the key holds no value, or if an older
	// node responded.
	Version Version
	// The cause, such as "RATE_LIMITED" (ErrorReason in frame.proto). Empty if absent or unknown.
	Reason string

	kind errorKind
}

// errorKind distinguishes errors that the code alone does not.
type errorKind int

const (
	conditionFailed errorKind = iota + 1
	lockLost
	keyChanged
)

// Sentinels for errors.Is, which also matches context.Canceled and context.DeadlineExceeded.
var (
	ErrNotFound      error = &Error{Code: codes.NotFound, Message: "the key holds no value"}
	ErrAlreadyExists error = &Error{Code: codes.AlreadyExists, Message: "the key holds a value"}
	// ErrConditionFailed matches every failed condition, ErrAlreadyExists included. Nothing was written,
	// unless the error has MaybeExecuted.
	ErrConditionFailed error = &Error{Code: codes.FailedPrecondition, kind: conditionFailed,
		Message: "the condition does not hold"}
	// ErrLockLost means that another holder may have acquired the lock.
	ErrLockLost error = &Error{Code: codes.FailedPrecondition, kind: lockLost,
		Message: "the lock was lost: it expired, or another client deleted or replaced it"}
	// ErrKeyChanged means that a signer's version of a named key has another public key than the pinned key.
	ErrKeyChanged error = &Error{Code: codes.FailedPrecondition, kind: keyChanged,
		Message: "the key does not have the expected public key"}
)

func (e *Error) Error() string { return "novakms: " + e.Message }

// Is reports whether target has the same code or, for ErrConditionFailed, ErrLockLost and
// ErrKeyChanged, the same cause.
func (e *Error) Is(target error) bool {
	if other, ok := target.(*Error); ok {
		switch target {
		case ErrConditionFailed:
			return e.kind == conditionFailed || e.Code == codes.AlreadyExists
		case ErrLockLost:
			return e.kind == lockLost
		case ErrKeyChanged:
			return e.kind == keyChanged
		}
		return e.Code == other.Code
	}
	return target == context.Canceled && e.Code == codes.Canceled ||
		target == context.DeadlineExceeded && e.Code == codes.DeadlineExceeded
}

// Retryable reports whether retrying the call is safe and may succeed.
func (e *Error) Retryable() bool {
	isTransient := e.Code == codes.Unavailable || e.Code == codes.Aborted || e.Code == codes.DeadlineExceeded
	return !e.MaybeExecuted && (isTransient || e.RetryAfter > 0)
}

func errorf(code codes.Code, format string, arguments ...any) error {
	return &Error{Code: code, Message: fmt.Sprintf(format, arguments...)}
}

// newError converts a code and a message of the agent. Some codes leave the outcome of a write unknown.
func newError(code codes.Code, message string, wrote bool) *Error {
	if code > codes.Unauthenticated {
		code = codes.Unknown
	}
	e := &Error{Code: code, Message: message}
	switch code {
	case codes.Canceled, codes.Unknown, codes.DeadlineExceeded, codes.Internal:
		e.MaybeExecuted = wrote
	}
	return e
}

// explainOldRelease is for the errors of calls that release 0.3.0 lacks. It accepts nil.
func explainOldRelease(err error) error {
	if failure, ok := err.(*Error); ok && failure.Code == codes.Unimplemented {
		failure.Message = "Schnorr signatures and MACs need 0.4.0 or later: upgrade novakms-agent and " +
			"every node (" + failure.Message + ")"
	}
	return err
}

// contextError converts the error of a context that is done.
func contextError(ctx context.Context, wrote bool) *Error {
	s := status.FromContextError(ctx.Err())
	return newError(s.Code(), s.Message(), wrote)
}

func itemError(s *pb.ItemStatus) error {
	if s.GetCode() == 0 {
		return nil
	}
	return newError(codes.Code(s.Code), s.Message, false)
}

func writeItemError(item *pb.BatchPutItem) error {
	if item.Status.GetCode() == 0 {
		return nil
	}
	e := newError(codes.Code(item.Status.Code), item.Status.Message, true)
	e.MaybeExecuted = e.MaybeExecuted || item.Stamp != nil
	return e
}
