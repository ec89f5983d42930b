from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class AttestRequest(_message.Message):
    __slots__ = ["document", "lifetime_ms"]
    DOCUMENT_FIELD_NUMBER: _ClassVar[int]
    LIFETIME_MS_FIELD_NUMBER: _ClassVar[int]
    document: bytes
    lifetime_ms: int
    def __init__(self, document: _Optional[bytes] = ..., lifetime_ms: _Optional[int] = ...) -> None: ...

class AttestResponse(_message.Message):
    __slots__ = ["grant_hash", "lifetime_ms", "ticket"]
    GRANT_HASH_FIELD_NUMBER: _ClassVar[int]
    LIFETIME_MS_FIELD_NUMBER: _ClassVar[int]
    TICKET_FIELD_NUMBER: _ClassVar[int]
    grant_hash: bytes
    lifetime_ms: int
    ticket: bytes
    def __init__(self, ticket: _Optional[bytes] = ..., lifetime_ms: _Optional[int] = ..., grant_hash: _Optional[bytes] = ...) -> None: ...

class ChainSource(_message.Message):
    __slots__ = ["detail", "head_block", "host", "state"]
    DETAIL_FIELD_NUMBER: _ClassVar[int]
    HEAD_BLOCK_FIELD_NUMBER: _ClassVar[int]
    HOST_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    detail: str
    head_block: int
    host: str
    state: str
    def __init__(self, host: _Optional[str] = ..., state: _Optional[str] = ..., detail: _Optional[str] = ..., head_block: _Optional[int] = ...) -> None: ...

class DataStoreStatus(_message.Message):
    __slots__ = ["namespaces", "tombstones", "total_bytes", "total_keys"]
    NAMESPACES_FIELD_NUMBER: _ClassVar[int]
    TOMBSTONES_FIELD_NUMBER: _ClassVar[int]
    TOTAL_BYTES_FIELD_NUMBER: _ClassVar[int]
    TOTAL_KEYS_FIELD_NUMBER: _ClassVar[int]
    namespaces: int
    tombstones: int
    total_bytes: int
    total_keys: int
    def __init__(self, namespaces: _Optional[int] = ..., total_keys: _Optional[int] = ..., total_bytes: _Optional[int] = ..., tombstones: _Optional[int] = ...) -> None: ...

class Degradation(_message.Message):
    __slots__ = ["action", "cause", "detail", "fails"]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    DETAIL_FIELD_NUMBER: _ClassVar[int]
    FAILS_FIELD_NUMBER: _ClassVar[int]
    action: str
    cause: str
    detail: str
    fails: str
    def __init__(self, cause: _Optional[str] = ..., detail: _Optional[str] = ..., fails: _Optional[str] = ..., action: _Optional[str] = ...) -> None: ...

class GetAttestationRequest(_message.Message):
    __slots__ = ["nonce"]
    NONCE_FIELD_NUMBER: _ClassVar[int]
    nonce: bytes
    def __init__(self, nonce: _Optional[bytes] = ...) -> None: ...

class GetAttestationResponse(_message.Message):
    __slots__ = ["document"]
    DOCUMENT_FIELD_NUMBER: _ClassVar[int]
    document: bytes
    def __init__(self, document: _Optional[bytes] = ...) -> None: ...

class GetStatusRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class GetStatusResponse(_message.Message):
    __slots__ = ["app_registry", "cause", "chain_id", "chain_sources", "collected_from", "collecting", "data_store", "degraded", "former_secret_hashes", "generations_contract", "kms_app_id", "live_members", "loss_report", "master_secret_hash", "next_secret_hash", "reason", "secret_giver", "secret_origin", "secret_origin_signature", "serving", "statement_signer", "statement_signers", "total_instances", "uptime_ms", "version", "voter_report", "wallet", "writers"]
    APP_REGISTRY_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    CHAIN_ID_FIELD_NUMBER: _ClassVar[int]
    CHAIN_SOURCES_FIELD_NUMBER: _ClassVar[int]
    COLLECTED_FROM_FIELD_NUMBER: _ClassVar[int]
    COLLECTING_FIELD_NUMBER: _ClassVar[int]
    DATA_STORE_FIELD_NUMBER: _ClassVar[int]
    DEGRADED_FIELD_NUMBER: _ClassVar[int]
    FORMER_SECRET_HASHES_FIELD_NUMBER: _ClassVar[int]
    GENERATIONS_CONTRACT_FIELD_NUMBER: _ClassVar[int]
    KMS_APP_ID_FIELD_NUMBER: _ClassVar[int]
    LIVE_MEMBERS_FIELD_NUMBER: _ClassVar[int]
    LOSS_REPORT_FIELD_NUMBER: _ClassVar[int]
    MASTER_SECRET_HASH_FIELD_NUMBER: _ClassVar[int]
    NEXT_SECRET_HASH_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    SECRET_GIVER_FIELD_NUMBER: _ClassVar[int]
    SECRET_ORIGIN_FIELD_NUMBER: _ClassVar[int]
    SECRET_ORIGIN_SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    SERVING_FIELD_NUMBER: _ClassVar[int]
    STATEMENT_SIGNERS_FIELD_NUMBER: _ClassVar[int]
    STATEMENT_SIGNER_FIELD_NUMBER: _ClassVar[int]
    TOTAL_INSTANCES_FIELD_NUMBER: _ClassVar[int]
    UPTIME_MS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    VOTER_REPORT_FIELD_NUMBER: _ClassVar[int]
    WALLET_FIELD_NUMBER: _ClassVar[int]
    WRITERS_FIELD_NUMBER: _ClassVar[int]
    app_registry: bytes
    cause: str
    chain_id: int
    chain_sources: _containers.RepeatedCompositeFieldContainer[ChainSource]
    collected_from: int
    collecting: int
    data_store: DataStoreStatus
    degraded: _containers.RepeatedCompositeFieldContainer[Degradation]
    former_secret_hashes: _containers.RepeatedScalarFieldContainer[bytes]
    generations_contract: bytes
    kms_app_id: int
    live_members: _containers.RepeatedCompositeFieldContainer[LiveMember]
    loss_report: LossReport
    master_secret_hash: bytes
    next_secret_hash: bytes
    reason: str
    secret_giver: bytes
    secret_origin: str
    secret_origin_signature: bytes
    serving: bool
    statement_signer: bytes
    statement_signers: _containers.RepeatedCompositeFieldContainer[StatementSigner]
    total_instances: int
    uptime_ms: int
    version: str
    voter_report: VoterReport
    wallet: bytes
    writers: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, serving: bool = ..., reason: _Optional[str] = ..., version: _Optional[str] = ..., uptime_ms: _Optional[int] = ..., wallet: _Optional[bytes] = ..., chain_id: _Optional[int] = ..., kms_app_id: _Optional[int] = ..., master_secret_hash: _Optional[bytes] = ..., writers: _Optional[_Iterable[bytes]] = ..., data_store: _Optional[_Union[DataStoreStatus, _Mapping]] = ..., total_instances: _Optional[int] = ..., former_secret_hashes: _Optional[_Iterable[bytes]] = ..., next_secret_hash: _Optional[bytes] = ..., collecting: _Optional[int] = ..., collected_from: _Optional[int] = ..., statement_signer: _Optional[bytes] = ..., generations_contract: _Optional[bytes] = ..., statement_signers: _Optional[_Iterable[_Union[StatementSigner, _Mapping]]] = ..., degraded: _Optional[_Iterable[_Union[Degradation, _Mapping]]] = ..., live_members: _Optional[_Iterable[_Union[LiveMember, _Mapping]]] = ..., cause: _Optional[str] = ..., secret_origin: _Optional[str] = ..., secret_giver: _Optional[bytes] = ..., secret_origin_signature: _Optional[bytes] = ..., app_registry: _Optional[bytes] = ..., chain_sources: _Optional[_Iterable[_Union[ChainSource, _Mapping]]] = ..., loss_report: _Optional[_Union[LossReport, _Mapping]] = ..., voter_report: _Optional[_Union[VoterReport, _Mapping]] = ...) -> None: ...

class ListNodesRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class ListNodesResponse(_message.Message):
    __slots__ = ["nodes"]
    NODES_FIELD_NUMBER: _ClassVar[int]
    nodes: _containers.RepeatedCompositeFieldContainer[Node]
    def __init__(self, nodes: _Optional[_Iterable[_Union[Node, _Mapping]]] = ...) -> None: ...

class LiveMember(_message.Message):
    __slots__ = ["age_ms", "wallet"]
    AGE_MS_FIELD_NUMBER: _ClassVar[int]
    WALLET_FIELD_NUMBER: _ClassVar[int]
    age_ms: int
    wallet: bytes
    def __init__(self, wallet: _Optional[bytes] = ..., age_ms: _Optional[int] = ...) -> None: ...

class Loss(_message.Message):
    __slots__ = ["backup_unix_ms", "cause", "id", "unix_ms"]
    BACKUP_UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    backup_unix_ms: int
    cause: str
    id: int
    unix_ms: int
    def __init__(self, cause: _Optional[str] = ..., id: _Optional[int] = ..., unix_ms: _Optional[int] = ..., backup_unix_ms: _Optional[int] = ...) -> None: ...

class LossReport(_message.Message):
    __slots__ = ["losses"]
    LOSSES_FIELD_NUMBER: _ClassVar[int]
    losses: _containers.RepeatedCompositeFieldContainer[Loss]
    def __init__(self, losses: _Optional[_Iterable[_Union[Loss, _Mapping]]] = ...) -> None: ...

class Node(_message.Message):
    __slots__ = ["instance_id", "is_self", "url", "version_id", "wallet"]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    IS_SELF_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    VERSION_ID_FIELD_NUMBER: _ClassVar[int]
    WALLET_FIELD_NUMBER: _ClassVar[int]
    instance_id: int
    is_self: bool
    url: str
    version_id: int
    wallet: bytes
    def __init__(self, wallet: _Optional[bytes] = ..., instance_id: _Optional[int] = ..., version_id: _Optional[int] = ..., url: _Optional[str] = ..., is_self: bool = ...) -> None: ...

class StatementSigner(_message.Message):
    __slots__ = ["address", "generation"]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    address: bytes
    generation: int
    def __init__(self, generation: _Optional[int] = ..., address: _Optional[bytes] = ...) -> None: ...

class VoterReport(_message.Message):
    __slots__ = ["is_voting", "reaches_all", "voters"]
    IS_VOTING_FIELD_NUMBER: _ClassVar[int]
    REACHES_ALL_FIELD_NUMBER: _ClassVar[int]
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    is_voting: bool
    reaches_all: bool
    voters: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, voters: _Optional[_Iterable[bytes]] = ..., is_voting: bool = ..., reaches_all: bool = ...) -> None: ...
