from novakms.v1 import frame_pb2 as _frame_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

CONDITION_ABSENT: Condition
CONDITION_NONE: Condition
CONDITION_UNSPECIFIED: Condition
CONDITION_VERSION: Condition
DESCRIPTOR: _descriptor.FileDescriptor
DURABILITY_LOCAL: Durability
DURABILITY_ONE_PEER: Durability
DURABILITY_QUORUM: Durability
KDF_NOVA_V1: Kdf
KDF_NOVA_V2: Kdf

class BatchDeriveItem(_message.Message):
    __slots__ = ["generation", "key", "status"]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    generation: int
    key: bytes
    status: ItemStatus
    def __init__(self, status: _Optional[_Union[ItemStatus, _Mapping]] = ..., key: _Optional[bytes] = ..., generation: _Optional[int] = ...) -> None: ...

class BatchDeriveRequest(_message.Message):
    __slots__ = ["items"]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    items: _containers.RepeatedCompositeFieldContainer[DeriveRequest]
    def __init__(self, items: _Optional[_Iterable[_Union[DeriveRequest, _Mapping]]] = ...) -> None: ...

class BatchDeriveResponse(_message.Message):
    __slots__ = ["items", "newest_generation"]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    NEWEST_GENERATION_FIELD_NUMBER: _ClassVar[int]
    items: _containers.RepeatedCompositeFieldContainer[BatchDeriveItem]
    newest_generation: int
    def __init__(self, items: _Optional[_Iterable[_Union[BatchDeriveItem, _Mapping]]] = ..., newest_generation: _Optional[int] = ...) -> None: ...

class BatchGetItem(_message.Message):
    __slots__ = ["expires_unix_ms", "stamp", "status", "value"]
    EXPIRES_UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    STAMP_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    expires_unix_ms: int
    stamp: _frame_pb2.Stamp
    status: ItemStatus
    value: bytes
    def __init__(self, status: _Optional[_Union[ItemStatus, _Mapping]] = ..., value: _Optional[bytes] = ..., stamp: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., expires_unix_ms: _Optional[int] = ...) -> None: ...

class BatchGetRequest(_message.Message):
    __slots__ = ["keys", "seen", "wrote"]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    SEEN_FIELD_NUMBER: _ClassVar[int]
    WROTE_FIELD_NUMBER: _ClassVar[int]
    keys: _containers.RepeatedScalarFieldContainer[bytes]
    seen: _frame_pb2.Stamp
    wrote: _frame_pb2.Stamp
    def __init__(self, keys: _Optional[_Iterable[bytes]] = ..., seen: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., wrote: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ...) -> None: ...

class BatchGetResponse(_message.Message):
    __slots__ = ["items", "may_miss"]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    MAY_MISS_FIELD_NUMBER: _ClassVar[int]
    items: _containers.RepeatedCompositeFieldContainer[BatchGetItem]
    may_miss: bool
    def __init__(self, items: _Optional[_Iterable[_Union[BatchGetItem, _Mapping]]] = ..., may_miss: bool = ...) -> None: ...

class BatchPutEntry(_message.Message):
    __slots__ = ["key", "ttl_ms", "value"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    ttl_ms: int
    value: bytes
    def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., ttl_ms: _Optional[int] = ...) -> None: ...

class BatchPutItem(_message.Message):
    __slots__ = ["stamp", "status"]
    STAMP_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    stamp: _frame_pb2.Stamp
    status: ItemStatus
    def __init__(self, status: _Optional[_Union[ItemStatus, _Mapping]] = ..., stamp: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ...) -> None: ...

class BatchPutRequest(_message.Message):
    __slots__ = ["durability", "entries", "seen", "wrote"]
    DURABILITY_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    SEEN_FIELD_NUMBER: _ClassVar[int]
    WROTE_FIELD_NUMBER: _ClassVar[int]
    durability: Durability
    entries: _containers.RepeatedCompositeFieldContainer[BatchPutEntry]
    seen: _frame_pb2.Stamp
    wrote: _frame_pb2.Stamp
    def __init__(self, entries: _Optional[_Iterable[_Union[BatchPutEntry, _Mapping]]] = ..., durability: _Optional[_Union[Durability, str]] = ..., seen: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., wrote: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ...) -> None: ...

class BatchPutResponse(_message.Message):
    __slots__ = ["items", "may_miss"]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    MAY_MISS_FIELD_NUMBER: _ClassVar[int]
    items: _containers.RepeatedCompositeFieldContainer[BatchPutItem]
    may_miss: bool
    def __init__(self, items: _Optional[_Iterable[_Union[BatchPutItem, _Mapping]]] = ..., may_miss: bool = ...) -> None: ...

class DeleteIfRequest(_message.Message):
    __slots__ = ["condition", "key", "seen", "version", "wrote"]
    CONDITION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    SEEN_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    WROTE_FIELD_NUMBER: _ClassVar[int]
    condition: Condition
    key: bytes
    seen: _frame_pb2.Stamp
    version: _frame_pb2.Stamp
    wrote: _frame_pb2.Stamp
    def __init__(self, key: _Optional[bytes] = ..., condition: _Optional[_Union[Condition, str]] = ..., version: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., seen: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., wrote: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ...) -> None: ...

class DeleteIfResponse(_message.Message):
    __slots__ = ["existed", "may_miss", "stamp"]
    EXISTED_FIELD_NUMBER: _ClassVar[int]
    MAY_MISS_FIELD_NUMBER: _ClassVar[int]
    STAMP_FIELD_NUMBER: _ClassVar[int]
    existed: bool
    may_miss: bool
    stamp: _frame_pb2.Stamp
    def __init__(self, stamp: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., existed: bool = ..., may_miss: bool = ...) -> None: ...

class DeleteRequest(_message.Message):
    __slots__ = ["durability", "key", "proven_absence", "seen", "wrote"]
    DURABILITY_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    PROVEN_ABSENCE_FIELD_NUMBER: _ClassVar[int]
    SEEN_FIELD_NUMBER: _ClassVar[int]
    WROTE_FIELD_NUMBER: _ClassVar[int]
    durability: Durability
    key: bytes
    proven_absence: bool
    seen: _frame_pb2.Stamp
    wrote: _frame_pb2.Stamp
    def __init__(self, key: _Optional[bytes] = ..., durability: _Optional[_Union[Durability, str]] = ..., seen: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., wrote: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., proven_absence: bool = ...) -> None: ...

class DeleteResponse(_message.Message):
    __slots__ = ["existed", "may_miss", "stamp"]
    EXISTED_FIELD_NUMBER: _ClassVar[int]
    MAY_MISS_FIELD_NUMBER: _ClassVar[int]
    STAMP_FIELD_NUMBER: _ClassVar[int]
    existed: bool
    may_miss: bool
    stamp: _frame_pb2.Stamp
    def __init__(self, stamp: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., existed: bool = ..., may_miss: bool = ...) -> None: ...

class DeriveRequest(_message.Message):
    __slots__ = ["context", "generation", "kdf", "length", "path"]
    CONTEXT_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    KDF_FIELD_NUMBER: _ClassVar[int]
    LENGTH_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    context: bytes
    generation: int
    kdf: Kdf
    length: int
    path: bytes
    def __init__(self, path: _Optional[bytes] = ..., context: _Optional[bytes] = ..., length: _Optional[int] = ..., kdf: _Optional[_Union[Kdf, str]] = ..., generation: _Optional[int] = ...) -> None: ...

class DeriveResponse(_message.Message):
    __slots__ = ["generation", "key", "newest_generation"]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    NEWEST_GENERATION_FIELD_NUMBER: _ClassVar[int]
    generation: int
    key: bytes
    newest_generation: int
    def __init__(self, key: _Optional[bytes] = ..., generation: _Optional[int] = ..., newest_generation: _Optional[int] = ...) -> None: ...

class GetLatestRequest(_message.Message):
    __slots__ = ["key", "seen", "wrote"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    SEEN_FIELD_NUMBER: _ClassVar[int]
    WROTE_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    seen: _frame_pb2.Stamp
    wrote: _frame_pb2.Stamp
    def __init__(self, key: _Optional[bytes] = ..., seen: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., wrote: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ...) -> None: ...

class GetLatestResponse(_message.Message):
    __slots__ = ["expires_unix_ms", "may_miss", "stamp", "value", "version"]
    EXPIRES_UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    MAY_MISS_FIELD_NUMBER: _ClassVar[int]
    STAMP_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    expires_unix_ms: int
    may_miss: bool
    stamp: _frame_pb2.Stamp
    value: bytes
    version: _frame_pb2.Stamp
    def __init__(self, value: _Optional[bytes] = ..., version: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., stamp: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., expires_unix_ms: _Optional[int] = ..., may_miss: bool = ...) -> None: ...

class GetRequest(_message.Message):
    __slots__ = ["key", "proven_absence", "seen", "wrote"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    PROVEN_ABSENCE_FIELD_NUMBER: _ClassVar[int]
    SEEN_FIELD_NUMBER: _ClassVar[int]
    WROTE_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    proven_absence: bool
    seen: _frame_pb2.Stamp
    wrote: _frame_pb2.Stamp
    def __init__(self, key: _Optional[bytes] = ..., seen: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., wrote: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., proven_absence: bool = ...) -> None: ...

class GetResponse(_message.Message):
    __slots__ = ["expires_unix_ms", "may_miss", "stamp", "value"]
    EXPIRES_UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    MAY_MISS_FIELD_NUMBER: _ClassVar[int]
    STAMP_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    expires_unix_ms: int
    may_miss: bool
    stamp: _frame_pb2.Stamp
    value: bytes
    def __init__(self, value: _Optional[bytes] = ..., stamp: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., expires_unix_ms: _Optional[int] = ..., may_miss: bool = ...) -> None: ...

class GetUsageRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class GetUsageResponse(_message.Message):
    __slots__ = ["keys_and_secrets_bytes", "max_tombstones", "max_value_bytes", "quota_bytes", "rate_limit_per_minute", "tombstone_count", "tombstone_retention_ms", "used_bytes", "value_count"]
    KEYS_AND_SECRETS_BYTES_FIELD_NUMBER: _ClassVar[int]
    MAX_TOMBSTONES_FIELD_NUMBER: _ClassVar[int]
    MAX_VALUE_BYTES_FIELD_NUMBER: _ClassVar[int]
    QUOTA_BYTES_FIELD_NUMBER: _ClassVar[int]
    RATE_LIMIT_PER_MINUTE_FIELD_NUMBER: _ClassVar[int]
    TOMBSTONE_COUNT_FIELD_NUMBER: _ClassVar[int]
    TOMBSTONE_RETENTION_MS_FIELD_NUMBER: _ClassVar[int]
    USED_BYTES_FIELD_NUMBER: _ClassVar[int]
    VALUE_COUNT_FIELD_NUMBER: _ClassVar[int]
    keys_and_secrets_bytes: int
    max_tombstones: int
    max_value_bytes: int
    quota_bytes: int
    rate_limit_per_minute: int
    tombstone_count: int
    tombstone_retention_ms: int
    used_bytes: int
    value_count: int
    def __init__(self, used_bytes: _Optional[int] = ..., quota_bytes: _Optional[int] = ..., keys_and_secrets_bytes: _Optional[int] = ..., value_count: _Optional[int] = ..., tombstone_count: _Optional[int] = ..., max_tombstones: _Optional[int] = ..., tombstone_retention_ms: _Optional[int] = ..., max_value_bytes: _Optional[int] = ..., rate_limit_per_minute: _Optional[int] = ...) -> None: ...

class ItemStatus(_message.Message):
    __slots__ = ["code", "message"]
    CODE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    code: int
    message: str
    def __init__(self, code: _Optional[int] = ..., message: _Optional[str] = ...) -> None: ...

class ListEntry(_message.Message):
    __slots__ = ["expires_unix_ms", "key", "stamp", "value_bytes"]
    EXPIRES_UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    STAMP_FIELD_NUMBER: _ClassVar[int]
    VALUE_BYTES_FIELD_NUMBER: _ClassVar[int]
    expires_unix_ms: int
    key: bytes
    stamp: _frame_pb2.Stamp
    value_bytes: int
    def __init__(self, key: _Optional[bytes] = ..., value_bytes: _Optional[int] = ..., stamp: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., expires_unix_ms: _Optional[int] = ...) -> None: ...

class ListRequest(_message.Message):
    __slots__ = ["limit", "page_token", "prefix", "seen", "wrote"]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    SEEN_FIELD_NUMBER: _ClassVar[int]
    WROTE_FIELD_NUMBER: _ClassVar[int]
    limit: int
    page_token: bytes
    prefix: bytes
    seen: _frame_pb2.Stamp
    wrote: _frame_pb2.Stamp
    def __init__(self, prefix: _Optional[bytes] = ..., limit: _Optional[int] = ..., page_token: _Optional[bytes] = ..., seen: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., wrote: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ...) -> None: ...

class ListResponse(_message.Message):
    __slots__ = ["entries", "may_miss", "next_page_token", "stamp"]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    MAY_MISS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    STAMP_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[ListEntry]
    may_miss: bool
    next_page_token: bytes
    stamp: _frame_pb2.Stamp
    def __init__(self, entries: _Optional[_Iterable[_Union[ListEntry, _Mapping]]] = ..., next_page_token: _Optional[bytes] = ..., stamp: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., may_miss: bool = ...) -> None: ...

class PutIfRequest(_message.Message):
    __slots__ = ["condition", "key", "or_same", "seen", "ttl_ms", "value", "version", "wrote"]
    CONDITION_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    OR_SAME_FIELD_NUMBER: _ClassVar[int]
    SEEN_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    WROTE_FIELD_NUMBER: _ClassVar[int]
    condition: Condition
    key: bytes
    or_same: bool
    seen: _frame_pb2.Stamp
    ttl_ms: int
    value: bytes
    version: _frame_pb2.Stamp
    wrote: _frame_pb2.Stamp
    def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., ttl_ms: _Optional[int] = ..., condition: _Optional[_Union[Condition, str]] = ..., version: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., or_same: bool = ..., seen: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., wrote: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ...) -> None: ...

class PutIfResponse(_message.Message):
    __slots__ = ["expires_unix_ms", "may_miss", "stamp", "version"]
    EXPIRES_UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    MAY_MISS_FIELD_NUMBER: _ClassVar[int]
    STAMP_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    expires_unix_ms: int
    may_miss: bool
    stamp: _frame_pb2.Stamp
    version: _frame_pb2.Stamp
    def __init__(self, version: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., stamp: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., expires_unix_ms: _Optional[int] = ..., may_miss: bool = ...) -> None: ...

class PutRequest(_message.Message):
    __slots__ = ["durability", "key", "only_new", "or_same", "seen", "ttl_ms", "value", "wrote"]
    DURABILITY_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    ONLY_NEW_FIELD_NUMBER: _ClassVar[int]
    OR_SAME_FIELD_NUMBER: _ClassVar[int]
    SEEN_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    WROTE_FIELD_NUMBER: _ClassVar[int]
    durability: Durability
    key: bytes
    only_new: bool
    or_same: bool
    seen: _frame_pb2.Stamp
    ttl_ms: int
    value: bytes
    wrote: _frame_pb2.Stamp
    def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., ttl_ms: _Optional[int] = ..., durability: _Optional[_Union[Durability, str]] = ..., seen: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., wrote: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., only_new: bool = ..., or_same: bool = ...) -> None: ...

class PutResponse(_message.Message):
    __slots__ = ["may_miss", "stamp"]
    MAY_MISS_FIELD_NUMBER: _ClassVar[int]
    STAMP_FIELD_NUMBER: _ClassVar[int]
    may_miss: bool
    stamp: _frame_pb2.Stamp
    def __init__(self, stamp: _Optional[_Union[_frame_pb2.Stamp, _Mapping]] = ..., may_miss: bool = ...) -> None: ...

class WhoAmIRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class WhoAmIResponse(_message.Message):
    __slots__ = ["app_id", "instance_id", "is_kms_member", "version_id", "wallet"]
    APP_ID_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    IS_KMS_MEMBER_FIELD_NUMBER: _ClassVar[int]
    VERSION_ID_FIELD_NUMBER: _ClassVar[int]
    WALLET_FIELD_NUMBER: _ClassVar[int]
    app_id: int
    instance_id: int
    is_kms_member: bool
    version_id: int
    wallet: bytes
    def __init__(self, wallet: _Optional[bytes] = ..., app_id: _Optional[int] = ..., version_id: _Optional[int] = ..., instance_id: _Optional[int] = ..., is_kms_member: bool = ...) -> None: ...

class Kdf(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class Durability(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class Condition(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []
