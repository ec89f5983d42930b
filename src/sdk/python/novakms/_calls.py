# SPDX-License-Identifier: Apache-2.0
"""The methods of both clients. Each builds a request and says how to read the response."""
import math
import operator
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timezone
from typing import Any, Generic, Literal, TypeVar

from google.protobuf.descriptor_pb2 import MethodOptions

from ._conditions import Condition, Version, Versioned, version_of
from ._errors import UNDECIDED, Code, Error, InvalidArgument, error_of
from .v1 import keys_pb2
from .v1 import kms_pb2 as pb
from .v1.frame_pb2 import Stamp

T = TypeVar("T")
Data = bytes | bytearray | memoryview | str  # A str is encoded as UTF-8.
Kdf = Literal["nova-v1", "nova-v2"]
Durability = Literal["local", "one-peer", "quorum"]

KDFS: dict[Kdf, Any] = {"nova-v1": pb.KDF_NOVA_V1, "nova-v2": pb.KDF_NOVA_V2}
_DURABILITIES = {"local": pb.DURABILITY_LOCAL, "one-peer": pb.DURABILITY_ONE_PEER,
                 "quorum": pb.DURABILITY_QUORUM}
_CONDITIONS = {"absent": pb.CONDITION_ABSENT, "none": pb.CONDITION_NONE}
_READS = {(service.name, method.name) for file in (pb.DESCRIPTOR, keys_pb2.DESCRIPTOR)
          for service in file.services_by_name.values() for method in service.methods
          if method.GetOptions().idempotency_level == MethodOptions.NO_SIDE_EFFECTS}
_VALUE = operator.attrgetter("value")
_WITH_DEFAULTS = {pb.DeriveRequest, pb.BatchDeriveRequest, pb.PutRequest, pb.DeleteRequest,
                  pb.BatchPutRequest}
_PAGE_KEYS = 250
_UNSET: Any = -1  # A KDF or durability in a request, until Defaults.fill replaces it. Nodes reject it.


class _OmittedGeneration(int):
    """Stands for the client's generation. It equals 0, which programs read from a KeySpec."""


_OMITTED_GENERATION = _OmittedGeneration()


@dataclass(frozen=True)
class KeySpec:
    """One key of batch_derive, with derive's arguments."""
    path: Data
    context: Data = b""
    length: int = 32
    kdf: Kdf | None = None
    generation: int = _OMITTED_GENERATION


@dataclass(frozen=True)
class DerivedKey:
    """The result of derive_key. newest_generation is the newest that the node uses."""
    key: bytes = field(repr=False)
    generation: int
    newest_generation: int


@dataclass(frozen=True)
class Item:
    """One write of batch_put, with put's arguments."""
    key: Data
    value: Data = field(repr=False)
    ttl: float | None = None


@dataclass(frozen=True)
class Value:
    """The result of read. may_miss: the node may lack an earlier write of this application."""
    value: bytes = field(repr=False)
    expires: datetime | None
    may_miss: bool


@dataclass(frozen=True)
class Entry:
    """A listed key, with the size of its value in bytes."""
    key: bytes
    size: int
    expires: datetime | None


@dataclass(frozen=True)
class Identity:
    """The application as the registry lists it. The wallet is 0x and 40 hex digits."""
    wallet: str
    app_id: int
    version_id: int
    instance_id: int


@dataclass(frozen=True)
class Usage:
    """What the application stores on one node, and that node's limits."""
    used_bytes: int
    quota_bytes: int
    keys_and_secrets_bytes: int
    """The part of used_bytes that named keys and secrets take."""
    value_count: int
    tombstone_count: int
    max_tombstones: int
    tombstone_retention: float
    """In seconds."""
    max_value_bytes: int
    rate_limit_per_minute: int
    """0 means no limit."""


@dataclass  # Not frozen, which would slow down every call.
class Call(Generic[T]):
    """A call that is ready to be sent. `result` converts the response message to the return value."""
    method: str
    request: Any = field(repr=False)
    result: Callable[[Any], T]
    timeout: float | None
    without_generation: Sequence[Any] = field(default=(), repr=False)
    """The DeriveRequests in `request` that get the client's generation."""

    @property
    def service(self) -> str:
        return "KmsService"

    @property
    def is_write(self) -> bool:
        return (self.service, self.method) not in _READS

    @property
    def compares_version(self) -> bool:
        return self.method in ("PutIf", "DeleteIf") and self.request.HasField("version")

    def read(self, answer: bytes) -> T:
        return self.result(getattr(pb, self.method + "Response").FromString(answer))


def as_bytes(name: str, data: Data) -> bytes:
    if isinstance(data, str):
        return data.encode()
    if isinstance(data, (bytes, bytearray, memoryview)):
        return bytes(data)
    raise TypeError(f"{name}: must be bytes or str, not {type(data).__name__}")


def batch(name: str, items: Iterable[T]) -> Iterable[T]:
    """Rejects what Python iterates over as something other than its items."""
    if isinstance(items, (str, bytes, bytearray, memoryview)):
        raise TypeError(f"{name}: must be a list of items, not one item")
    if isinstance(items, Mapping):
        raise TypeError(f"{name}: must be a list, not a mapping, of which only the keys would be used; "
                        "pass its values() or keys()")
    return items


def unsigned(what: str, number: int, bits: int = 32) -> int:
    if isinstance(number, bool) or not isinstance(number, int) or not 0 <= number < 2 ** bits:
        raise InvalidArgument(f"{what}: must be an unsigned {bits}-bit integer")
    return number


def _choice(name: str, choices: dict[Any, Any], word: str | None) -> Any:
    if word is None:
        return _UNSET
    if word not in choices:
        raise InvalidArgument(f"{name}: must be one of {', '.join(choices)}")
    return choices[word]


class Defaults:
    """A client's KDF, durability and generation, for calls that name none."""

    def __init__(self, kdf: Kdf | None, durability: Durability | None, generation: int = 0) -> None:
        self._generation = generation
        self._kdf = _choice("kdf", KDFS, "nova-v1" if kdf is None else kdf)
        self._durability = _choice("durability", _DURABILITIES,
                                   "local" if durability is None else durability)

    def fill(self, call: Call[Any]) -> None:
        request = call.request
        if type(request) not in _WITH_DEFAULTS:  # Looking up a field that a message lacks is slow.
            return
        for item in call.without_generation:
            item.generation = self._generation
        for item in request.items if isinstance(request, pb.BatchDeriveRequest) else [request]:
            if getattr(item, "kdf", None) == _UNSET:
                item.kdf = self._kdf
        if getattr(request, "durability", None) == _UNSET:
            request.durability = self._durability


def ttl_ms(ttl: float | None) -> int:
    # 0 on the wire means that the value never expires, so an elapsed ttl must not become 0.
    if ttl is None:
        return 0
    if not 0 < ttl < 2 ** 53:
        raise InvalidArgument("ttl: must be above 0 and at most 10 years; omit it for no expiry")
    return math.ceil(ttl * 1000)


def _moment(unix_ms: int) -> datetime | None:
    return datetime.fromtimestamp(unix_ms / 1000, timezone.utc) if unix_ms else None


def item_failure(status: pb.ItemStatus) -> Error | None:
    return error_of(status.code, status.message) if status.code else None


def _write_failure(item: pb.BatchPutItem) -> Error | None:
    if error := item_failure(item.status):
        error.maybe_executed = error.code in UNDECIDED or item.HasField("stamp")
    return error


def _condition(condition: Condition) -> dict[str, Any]:
    """Returns the request's fields. None is rejected: it could mean "absent" as well as "none"."""
    if isinstance(condition, Version):
        return {"condition": pb.CONDITION_VERSION,
                "version": Stamp(hlc=condition.hlc, writer=as_bytes("writer", condition.writer))}
    if not isinstance(condition, str) or condition not in _CONDITIONS:
        raise InvalidArgument('condition: must be a Version, "absent" or "none"')
    return {"condition": _CONDITIONS[condition]}


def _versioned(value: bytes, response: pb.PutIfResponse | pb.GetLatestResponse) -> Versioned:
    return Versioned(value, version_of(response.version), _moment(response.expires_unix_ms),
                     response.may_miss)


def _derive_request(spec: KeySpec) -> pb.DeriveRequest:
    if not 0 < spec.length < 2 ** 32:
        raise InvalidArgument("length: must be 1 to 1024 bytes")
    return pb.DeriveRequest(path=as_bytes("path", spec.path), context=as_bytes("context", spec.context),
                            length=spec.length, kdf=_choice("kdf", KDFS, spec.kdf),
                            generation=unsigned("generation", spec.generation))


def _without_generation(requests: Iterable[pb.DeriveRequest], specs: Iterable[KeySpec]) -> list[Any]:
    return [request for request, spec in zip(requests, specs)
            if isinstance(spec.generation, _OmittedGeneration)]


def _checked_key(request: pb.DeriveRequest, response: pb.DeriveResponse | pb.BatchDeriveItem) -> bytes:
    # An older agent or node ignores the generation, and returns the key of generation 0.
    if response.generation != request.generation:
        raise error_of(Code.UNIMPLEMENTED,
                       f"generation {request.generation} was not used; upgrade the agent and every node")
    return response.key


def derive(path: Data, *, context: Data = b"", length: int = 32, kdf: Kdf | None = None,
           generation: int = _OMITTED_GENERATION, timeout: float | None = None) -> Call[bytes]:
    """Derives a key of `length` bytes. The same arguments always yield the same key; nothing is stored.

    Without `kdf` or `generation` (of the master secret), the client's applies. After connect(), those
    are the application file's.
    """
    spec = KeySpec(path, context, length, kdf, generation)
    request = _derive_request(spec)
    return Call("Derive", request, lambda response: _checked_key(request, response), timeout,
                _without_generation([request], [spec]))


def derive_key(path: Data, *, context: Data = b"", length: int = 32, kdf: Kdf | None = None,
               generation: int = _OMITTED_GENERATION,
               timeout: float | None = None) -> Call[DerivedKey]:
    """Like derive, but also returns the newest generation of the master secret."""
    spec = KeySpec(path, context, length, kdf, generation)
    request = _derive_request(spec)
    return Call("Derive", request,
                lambda r: DerivedKey(_checked_key(request, r), r.generation, r.newest_generation),
                timeout, _without_generation([request], [spec]))


def put(key: Data, value: Data, *, ttl: float | None = None, durability: Durability | None = None,
        only_new: bool = False, timeout: float | None = None) -> Call[None]:
    """Stores a value, which expires after `ttl` seconds if given. With only_new, raises AlreadyExists if
    the key has a value."""
    request = pb.PutRequest(key=as_bytes("key", key), value=as_bytes("value", value), ttl_ms=ttl_ms(ttl),
                            durability=_choice("durability", _DURABILITIES, durability),
                            only_new=only_new)
    return Call("Put", request, lambda _: None, timeout)


def get(key: Data, *, timeout: float | None = None) -> Call[bytes]:
    """Returns the key's value, or raises NotFound."""
    return Call("Get", pb.GetRequest(key=as_bytes("key", key)), _VALUE, timeout)


def read(key: Data, *, proven_absence: bool = False, timeout: float | None = None) -> Call[Value]:
    """Like get, but also returns the expiry and may_miss. With proven_absence, raises NotFound only if
    no "quorum" write can have been missed."""
    return Call("Get", pb.GetRequest(key=as_bytes("key", key), proven_absence=proven_absence),
                lambda answer: Value(answer.value, _moment(answer.expires_unix_ms), answer.may_miss),
                timeout)


def delete(key: Data, *, durability: Durability | None = None,
           timeout: float | None = None) -> Call[bool]:
    """Deletes a value. Returns whether the node held one."""
    request = pb.DeleteRequest(key=as_bytes("key", key),
                               durability=_choice("durability", _DURABILITIES, durability))
    return Call("Delete", request, lambda answer: bool(answer.existed), timeout)


def get_latest(key: Data, *, timeout: float | None = None) -> Call[Versioned]:
    """A linearizable read: returns the current value and its version, or raises NotFound."""
    return Call("GetLatest", pb.GetLatestRequest(key=as_bytes("key", key)),
                lambda response: _versioned(response.value, response), timeout)


def put_if(key: Data, value: Data, condition: Condition, *, ttl: float | None = None,
           or_same: bool = False, timeout: float | None = None) -> Call[Versioned]:
    """Stores a value if the key has the given Version, if it is "absent", or always ("none").
    Otherwise raises ConditionFailed. With or_same, also succeeds if the key already holds this value."""
    request = pb.PutIfRequest(key=as_bytes("key", key), value=as_bytes("value", value),
                              ttl_ms=ttl_ms(ttl), or_same=or_same, **_condition(condition))
    return Call("PutIf", request, lambda response: _versioned(request.value, response), timeout)


def delete_if(key: Data, condition: Version | Literal["none"], *,
              timeout: float | None = None) -> Call[bool]:
    """Deletes a value if the key has the given Version, or always ("none"). Otherwise raises
    ConditionFailed. Returns whether the key held a value."""
    request = pb.DeleteIfRequest(key=as_bytes("key", key), **_condition(condition))
    return Call("DeleteIf", request, lambda response: bool(response.existed), timeout)


def page(prefix: Data, token: bytes, timeout: float | None) -> Call[tuple[list[Entry], bytes]]:
    """Returns a page of entries and the next page's token, which is empty after the last page."""
    def result(answer: pb.ListResponse) -> tuple[list[Entry], bytes]:
        entries = [Entry(e.key, e.value_bytes, _moment(e.expires_unix_ms)) for e in answer.entries]
        return entries, answer.next_page_token

    request = pb.ListRequest(prefix=as_bytes("prefix", prefix), limit=_PAGE_KEYS, page_token=token)
    return Call("List", request, result, timeout)


def batch_derive(specs: Iterable[KeySpec], *, timeout: float | None = None) -> Call[list[bytes | Error]]:
    """Derives 1 to 256 keys in one call. Returns the key or the error of each, in order."""
    specs = list(specs)
    request = pb.BatchDeriveRequest(items=map(_derive_request, specs))
    return Call("BatchDerive", request,
                lambda response: [item_failure(item.status) or _checked_key(asked, item)
                                  for asked, item in zip(request.items, response.items)], timeout,
                _without_generation(request.items, specs))


def batch_get(keys: Iterable[Data], *, timeout: float | None = None) -> Call[list[bytes | Error]]:
    """Reads 1 to 256 values in one call. Returns the value or the error of each, in order."""
    if isinstance(keys, str):
        raise TypeError("keys: must be a list of keys, not one str")
    return Call("BatchGet", pb.BatchGetRequest(keys=[as_bytes("key", key) for key in keys]),
                lambda answer: [item_failure(item.status) or item.value for item in answer.items],
                timeout)


def batch_put(items: Iterable[Item], *, durability: Durability | None = None,
              timeout: float | None = None) -> Call[list[Error | None]]:
    """Makes 1 to 256 writes in one call, but not as a transaction. Returns None or the error of each, in
    order."""
    entries = [pb.BatchPutEntry(key=as_bytes("key", item.key), value=as_bytes("value", item.value),
                                ttl_ms=ttl_ms(item.ttl)) for item in batch("items", items)]
    request = pb.BatchPutRequest(entries=entries,
                                 durability=_choice("durability", _DURABILITIES, durability))
    return Call("BatchPut", request, lambda answer: list(map(_write_failure, answer.items)), timeout)


def usage(*, timeout: float | None = None) -> Call[Usage]:
    """Returns this application's usage and quota. Needs an agent and a node newer than 0.2.0."""
    return Call("GetUsage", pb.GetUsageRequest(),
                lambda r: Usage(r.used_bytes, r.quota_bytes, r.keys_and_secrets_bytes, r.value_count,
                                r.tombstone_count, r.max_tombstones, r.tombstone_retention_ms / 1000,
                                r.max_value_bytes, r.rate_limit_per_minute), timeout)


def whoami(*, timeout: float | None = None) -> Call[Identity]:
    """Returns this application's identity as the nodes see it."""
    return Call("WhoAmI", pb.WhoAmIRequest(),
                lambda me: Identity("0x" + me.wallet.hex(), me.app_id, me.version_id, me.instance_id),
                timeout)
