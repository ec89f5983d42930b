# SPDX-License-Identifier: Apache-2.0
"""The exceptions of failed calls, and when to retry (docs/developers/sdk.md, Errors)."""
import enum

from ._conditions import Version


class Code(enum.IntEnum):
    """gRPC's canonical codes."""

    CANCELLED = 1
    UNKNOWN = 2
    INVALID_ARGUMENT = 3
    DEADLINE_EXCEEDED = 4
    NOT_FOUND = 5
    ALREADY_EXISTS = 6
    PERMISSION_DENIED = 7
    RESOURCE_EXHAUSTED = 8
    FAILED_PRECONDITION = 9
    ABORTED = 10
    OUT_OF_RANGE = 11
    UNIMPLEMENTED = 12
    INTERNAL = 13
    UNAVAILABLE = 14
    DATA_LOSS = 15
    UNAUTHENTICATED = 16


class Error(Exception):
    """A failed call or batch item. str(error) is a message for people."""

    code: Code = Code.UNKNOWN
    reason: str = ""
    """The cause, such as "RATE_LIMITED" (ErrorReason in frame.proto). Empty if absent or unknown."""
    retry_after: float = 0.0
    """Seconds to wait before retrying."""
    maybe_executed: bool = False
    """The write may have taken effect despite the error."""
    may_miss: bool = False
    """The node may lack an earlier write of this application."""

    @property
    def retryable(self) -> bool:
        """True if retrying the call is safe and may succeed."""
        is_transient = self.code in (Code.UNAVAILABLE, Code.ABORTED, Code.DEADLINE_EXCEEDED)
        return not self.maybe_executed and (is_transient or self.retry_after > 0)


class InvalidArgument(Error, ValueError):
    """The message names the argument and what is allowed."""
    code = Code.INVALID_ARGUMENT


class DeadlineExceeded(Error):
    """The call timed out."""
    code = Code.DEADLINE_EXCEEDED


class NotFound(Error, LookupError):
    """The key holds no value, or there is no such named key, version or secret."""
    code = Code.NOT_FOUND


class ConditionFailed(Error):
    """The condition of a write was false. Nothing was written."""
    code = Code.FAILED_PRECONDITION
    version: Version | None = None
    """The key's current version. None if the key holds no value, or if an older node responded."""


class AlreadyExists(ConditionFailed):
    """With only_new or the condition "absent": the key already has a value, which is unchanged. From
    create_key: the named key exists with other properties."""
    code = Code.ALREADY_EXISTS


class LockLost(Error):
    """The lock expired, or was deleted or replaced. Another holder may have acquired it."""
    code = Code.FAILED_PRECONDITION


class KeyChanged(Error):
    """A signer's version of a named key has another public key than the pinned key."""
    code = Code.FAILED_PRECONDITION


class PermissionDenied(Error):
    """The registry does not permit the application's wallet, or the agent runs as another user."""
    code = Code.PERMISSION_DENIED


class ResourceExhausted(Error):
    """A rate limit (see retry_after), or a size or storage limit."""
    code = Code.RESOURCE_EXHAUSTED


class Unavailable(Error):
    """The agent is not running, or no node is ready. Nothing was written."""
    code = Code.UNAVAILABLE


UNDECIDED = (Code.CANCELLED, Code.UNKNOWN, Code.DEADLINE_EXCEEDED, Code.INTERNAL)
"""After these codes, the outcome of a write is unknown."""

_CLASSES = {kind.code: kind for kind in (InvalidArgument, DeadlineExceeded, NotFound, AlreadyExists,
                                         PermissionDenied, ResourceExhausted, Unavailable)}


def error_of(number: int, message: str, *, compares_version: bool = False) -> Error:
    """The error of a status code's number. FAILED_PRECONDITION is a failed condition only for a call
    that compares a version."""
    if compares_version and number == Code.FAILED_PRECONDITION:
        return ConditionFailed(message)
    code = Code(number) if number in list(Code) else Code.UNKNOWN
    error = _CLASSES.get(code, Error)(message)
    error.code = code
    return error
