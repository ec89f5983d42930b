from novakms.v1 import kms_pb2 as _kms_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

BITCOIN_NETWORK_MAINNET: BitcoinNetwork
BITCOIN_NETWORK_REGTEST: BitcoinNetwork
BITCOIN_NETWORK_SIGNET: BitcoinNetwork
BITCOIN_NETWORK_TESTNET: BitcoinNetwork
DESCRIPTOR: _descriptor.FileDescriptor
KEY_TYPE_AGE: KeyType
KEY_TYPE_ED25519: KeyType
KEY_TYPE_HMAC_SHA256: KeyType
KEY_TYPE_P256: KeyType
KEY_TYPE_SECP256K1: KeyType
KEY_TYPE_UNSPECIFIED: KeyType
KEY_TYPE_XAES_256_GCM: KeyType

class BatchCipherEntry(_message.Message):
    __slots__ = ["associated_data", "input"]
    ASSOCIATED_DATA_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    associated_data: bytes
    input: bytes
    def __init__(self, input: _Optional[bytes] = ..., associated_data: _Optional[bytes] = ...) -> None: ...

class BatchCipherItem(_message.Message):
    __slots__ = ["output", "status", "version"]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    output: bytes
    status: _kms_pb2.ItemStatus
    version: int
    def __init__(self, status: _Optional[_Union[_kms_pb2.ItemStatus, _Mapping]] = ..., output: _Optional[bytes] = ..., version: _Optional[int] = ...) -> None: ...

class BatchCipherRequest(_message.Message):
    __slots__ = ["entries", "name", "runs", "version"]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    RUNS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[BatchCipherEntry]
    name: str
    runs: _containers.RepeatedCompositeFieldContainer[VersionRun]
    version: int
    def __init__(self, name: _Optional[str] = ..., entries: _Optional[_Iterable[_Union[BatchCipherEntry, _Mapping]]] = ..., version: _Optional[int] = ..., runs: _Optional[_Iterable[_Union[VersionRun, _Mapping]]] = ...) -> None: ...

class BatchCipherResponse(_message.Message):
    __slots__ = ["items"]
    ITEMS_FIELD_NUMBER: _ClassVar[int]
    items: _containers.RepeatedCompositeFieldContainer[BatchCipherItem]
    def __init__(self, items: _Optional[_Iterable[_Union[BatchCipherItem, _Mapping]]] = ...) -> None: ...

class ComputeMacRequest(_message.Message):
    __slots__ = ["message", "name", "version"]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    message: bytes
    name: str
    version: int
    def __init__(self, name: _Optional[str] = ..., version: _Optional[int] = ..., message: _Optional[bytes] = ...) -> None: ...

class ComputeMacResponse(_message.Message):
    __slots__ = ["mac", "version"]
    MAC_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    mac: bytes
    version: int
    def __init__(self, mac: _Optional[bytes] = ..., version: _Optional[int] = ...) -> None: ...

class CreateKeyRequest(_message.Message):
    __slots__ = ["expected_public_key", "generation", "is_public", "name", "type"]
    EXPECTED_PUBLIC_KEY_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    IS_PUBLIC_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    expected_public_key: bytes
    generation: int
    is_public: bool
    name: str
    type: KeyType
    def __init__(self, name: _Optional[str] = ..., type: _Optional[_Union[KeyType, str]] = ..., is_public: bool = ..., expected_public_key: _Optional[bytes] = ..., generation: _Optional[int] = ...) -> None: ...

class CreateKeyResponse(_message.Message):
    __slots__ = ["created", "key"]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    created: bool
    key: KeyInfo
    def __init__(self, key: _Optional[_Union[KeyInfo, _Mapping]] = ..., created: bool = ...) -> None: ...

class DecryptRequest(_message.Message):
    __slots__ = ["associated_data", "ciphertext", "name", "version"]
    ASSOCIATED_DATA_FIELD_NUMBER: _ClassVar[int]
    CIPHERTEXT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    associated_data: bytes
    ciphertext: bytes
    name: str
    version: int
    def __init__(self, name: _Optional[str] = ..., ciphertext: _Optional[bytes] = ..., associated_data: _Optional[bytes] = ..., version: _Optional[int] = ...) -> None: ...

class DecryptResponse(_message.Message):
    __slots__ = ["plaintext", "version"]
    PLAINTEXT_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    plaintext: bytes
    version: int
    def __init__(self, plaintext: _Optional[bytes] = ..., version: _Optional[int] = ...) -> None: ...

class DescribeKeyRequest(_message.Message):
    __slots__ = ["name"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class DescribeKeyResponse(_message.Message):
    __slots__ = ["key", "survived_unix_ms"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    SURVIVED_UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    key: KeyInfo
    survived_unix_ms: int
    def __init__(self, key: _Optional[_Union[KeyInfo, _Mapping]] = ..., survived_unix_ms: _Optional[int] = ...) -> None: ...

class DisableKeyRequest(_message.Message):
    __slots__ = ["name", "version"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: int
    def __init__(self, name: _Optional[str] = ..., version: _Optional[int] = ...) -> None: ...

class DisableKeyResponse(_message.Message):
    __slots__ = ["key"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    key: KeyInfo
    def __init__(self, key: _Optional[_Union[KeyInfo, _Mapping]] = ...) -> None: ...

class EncryptRequest(_message.Message):
    __slots__ = ["associated_data", "name", "plaintext", "version"]
    ASSOCIATED_DATA_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PLAINTEXT_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    associated_data: bytes
    name: str
    plaintext: bytes
    version: int
    def __init__(self, name: _Optional[str] = ..., plaintext: _Optional[bytes] = ..., associated_data: _Optional[bytes] = ..., version: _Optional[int] = ...) -> None: ...

class EncryptResponse(_message.Message):
    __slots__ = ["ciphertext", "version"]
    CIPHERTEXT_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ciphertext: bytes
    version: int
    def __init__(self, ciphertext: _Optional[bytes] = ..., version: _Optional[int] = ...) -> None: ...

class ExportKeyRequest(_message.Message):
    __slots__ = ["name", "recipient", "version"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    RECIPIENT_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    name: str
    recipient: str
    version: int
    def __init__(self, name: _Optional[str] = ..., version: _Optional[int] = ..., recipient: _Optional[str] = ...) -> None: ...

class ExportKeyResponse(_message.Message):
    __slots__ = ["age_file", "public_key", "type", "version"]
    AGE_FILE_FIELD_NUMBER: _ClassVar[int]
    PUBLIC_KEY_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    age_file: bytes
    public_key: bytes
    type: KeyType
    version: int
    def __init__(self, age_file: _Optional[bytes] = ..., version: _Optional[int] = ..., type: _Optional[_Union[KeyType, str]] = ..., public_key: _Optional[bytes] = ...) -> None: ...

class GenerateDataKeyRequest(_message.Message):
    __slots__ = ["associated_data", "length", "name", "version"]
    ASSOCIATED_DATA_FIELD_NUMBER: _ClassVar[int]
    LENGTH_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    associated_data: bytes
    length: int
    name: str
    version: int
    def __init__(self, name: _Optional[str] = ..., length: _Optional[int] = ..., associated_data: _Optional[bytes] = ..., version: _Optional[int] = ...) -> None: ...

class GenerateDataKeyResponse(_message.Message):
    __slots__ = ["ciphertext", "plaintext", "version"]
    CIPHERTEXT_FIELD_NUMBER: _ClassVar[int]
    PLAINTEXT_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ciphertext: bytes
    plaintext: bytes
    version: int
    def __init__(self, plaintext: _Optional[bytes] = ..., ciphertext: _Optional[bytes] = ..., version: _Optional[int] = ...) -> None: ...

class GetImportRecipientRequest(_message.Message):
    __slots__ = ["app_id", "generation"]
    APP_ID_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    app_id: int
    generation: int
    def __init__(self, app_id: _Optional[int] = ..., generation: _Optional[int] = ...) -> None: ...

class GetImportRecipientResponse(_message.Message):
    __slots__ = ["recipient", "signature"]
    RECIPIENT_FIELD_NUMBER: _ClassVar[int]
    SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    recipient: bytes
    signature: bytes
    def __init__(self, recipient: _Optional[bytes] = ..., signature: _Optional[bytes] = ...) -> None: ...

class GetPublicKeyRequest(_message.Message):
    __slots__ = ["name", "version", "wrapped_key"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    WRAPPED_KEY_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: int
    wrapped_key: bytes
    def __init__(self, name: _Optional[str] = ..., version: _Optional[int] = ..., wrapped_key: _Optional[bytes] = ...) -> None: ...

class GetPublicKeyResponse(_message.Message):
    __slots__ = ["address", "app_id", "chain_id", "generation", "jwk", "kms_registry", "name", "pem", "public_key", "signature", "type", "version"]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    APP_ID_FIELD_NUMBER: _ClassVar[int]
    CHAIN_ID_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    JWK_FIELD_NUMBER: _ClassVar[int]
    KMS_REGISTRY_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PEM_FIELD_NUMBER: _ClassVar[int]
    PUBLIC_KEY_FIELD_NUMBER: _ClassVar[int]
    SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    address: str
    app_id: int
    chain_id: int
    generation: int
    jwk: str
    kms_registry: bytes
    name: str
    pem: str
    public_key: bytes
    signature: bytes
    type: KeyType
    version: int
    def __init__(self, chain_id: _Optional[int] = ..., kms_registry: _Optional[bytes] = ..., generation: _Optional[int] = ..., app_id: _Optional[int] = ..., name: _Optional[str] = ..., type: _Optional[_Union[KeyType, str]] = ..., version: _Optional[int] = ..., public_key: _Optional[bytes] = ..., signature: _Optional[bytes] = ..., pem: _Optional[str] = ..., jwk: _Optional[str] = ..., address: _Optional[str] = ...) -> None: ...

class GetPublishedKeyRequest(_message.Message):
    __slots__ = ["app_id", "name", "version"]
    APP_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    app_id: int
    name: str
    version: int
    def __init__(self, app_id: _Optional[int] = ..., name: _Optional[str] = ..., version: _Optional[int] = ...) -> None: ...

class GetSchnorrKeyRequest(_message.Message):
    __slots__ = ["is_taproot", "name", "network", "script_root", "version", "wrapped_key"]
    IS_TAPROOT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    NETWORK_FIELD_NUMBER: _ClassVar[int]
    SCRIPT_ROOT_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    WRAPPED_KEY_FIELD_NUMBER: _ClassVar[int]
    is_taproot: bool
    name: str
    network: BitcoinNetwork
    script_root: bytes
    version: int
    wrapped_key: bytes
    def __init__(self, name: _Optional[str] = ..., version: _Optional[int] = ..., is_taproot: bool = ..., script_root: _Optional[bytes] = ..., network: _Optional[_Union[BitcoinNetwork, str]] = ..., wrapped_key: _Optional[bytes] = ...) -> None: ...

class GetSchnorrKeyResponse(_message.Message):
    __slots__ = ["address", "has_odd_y", "public_key", "version", "x_only_key"]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    HAS_ODD_Y_FIELD_NUMBER: _ClassVar[int]
    PUBLIC_KEY_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    X_ONLY_KEY_FIELD_NUMBER: _ClassVar[int]
    address: str
    has_odd_y: bool
    public_key: bytes
    version: int
    x_only_key: bytes
    def __init__(self, version: _Optional[int] = ..., public_key: _Optional[bytes] = ..., x_only_key: _Optional[bytes] = ..., has_odd_y: bool = ..., address: _Optional[str] = ...) -> None: ...

class GetSecretRequest(_message.Message):
    __slots__ = ["name"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class GetSecretResponse(_message.Message):
    __slots__ = ["secret", "value"]
    SECRET_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    secret: SecretInfo
    value: bytes
    def __init__(self, value: _Optional[bytes] = ..., secret: _Optional[_Union[SecretInfo, _Mapping]] = ...) -> None: ...

class KeyInfo(_message.Message):
    __slots__ = ["changed_unix_ms", "created_unix_ms", "disabled_unix_ms", "enabled_unix_ms", "generation", "is_public", "lowest_enabled_version", "name", "newest_version", "runs", "type"]
    CHANGED_UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    CREATED_UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    DISABLED_UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    ENABLED_UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    IS_PUBLIC_FIELD_NUMBER: _ClassVar[int]
    LOWEST_ENABLED_VERSION_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    NEWEST_VERSION_FIELD_NUMBER: _ClassVar[int]
    RUNS_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    changed_unix_ms: int
    created_unix_ms: int
    disabled_unix_ms: int
    enabled_unix_ms: int
    generation: int
    is_public: bool
    lowest_enabled_version: int
    name: str
    newest_version: int
    runs: _containers.RepeatedCompositeFieldContainer[VersionRun]
    type: KeyType
    def __init__(self, name: _Optional[str] = ..., type: _Optional[_Union[KeyType, str]] = ..., is_public: bool = ..., newest_version: _Optional[int] = ..., lowest_enabled_version: _Optional[int] = ..., generation: _Optional[int] = ..., created_unix_ms: _Optional[int] = ..., changed_unix_ms: _Optional[int] = ..., runs: _Optional[_Iterable[_Union[VersionRun, _Mapping]]] = ..., enabled_unix_ms: _Optional[int] = ..., disabled_unix_ms: _Optional[int] = ...) -> None: ...

class ListKeysRequest(_message.Message):
    __slots__ = ["after", "include_all", "limit"]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    INCLUDE_ALL_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    after: str
    include_all: bool
    limit: int
    def __init__(self, after: _Optional[str] = ..., limit: _Optional[int] = ..., include_all: bool = ...) -> None: ...

class ListKeysResponse(_message.Message):
    __slots__ = ["has_more", "keys"]
    HAS_MORE_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    has_more: bool
    keys: _containers.RepeatedCompositeFieldContainer[KeyInfo]
    def __init__(self, keys: _Optional[_Iterable[_Union[KeyInfo, _Mapping]]] = ..., has_more: bool = ...) -> None: ...

class ListSecretsRequest(_message.Message):
    __slots__ = ["after", "limit"]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    after: str
    limit: int
    def __init__(self, after: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListSecretsResponse(_message.Message):
    __slots__ = ["has_more", "secrets"]
    HAS_MORE_FIELD_NUMBER: _ClassVar[int]
    SECRETS_FIELD_NUMBER: _ClassVar[int]
    has_more: bool
    secrets: _containers.RepeatedCompositeFieldContainer[SecretInfo]
    def __init__(self, secrets: _Optional[_Iterable[_Union[SecretInfo, _Mapping]]] = ..., has_more: bool = ...) -> None: ...

class ProveSignerRequest(_message.Message):
    __slots__ = ["app_id", "generation"]
    APP_ID_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    app_id: int
    generation: int
    def __init__(self, generation: _Optional[int] = ..., app_id: _Optional[int] = ...) -> None: ...

class ProveSignerResponse(_message.Message):
    __slots__ = ["signature"]
    SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    signature: bytes
    def __init__(self, signature: _Optional[bytes] = ...) -> None: ...

class RewrapRequest(_message.Message):
    __slots__ = ["associated_data", "ciphertext", "name", "runs", "version"]
    ASSOCIATED_DATA_FIELD_NUMBER: _ClassVar[int]
    CIPHERTEXT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    RUNS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    associated_data: bytes
    ciphertext: bytes
    name: str
    runs: _containers.RepeatedCompositeFieldContainer[VersionRun]
    version: int
    def __init__(self, name: _Optional[str] = ..., ciphertext: _Optional[bytes] = ..., associated_data: _Optional[bytes] = ..., version: _Optional[int] = ..., runs: _Optional[_Iterable[_Union[VersionRun, _Mapping]]] = ...) -> None: ...

class RewrapResponse(_message.Message):
    __slots__ = ["ciphertext", "version"]
    CIPHERTEXT_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ciphertext: bytes
    version: int
    def __init__(self, ciphertext: _Optional[bytes] = ..., version: _Optional[int] = ...) -> None: ...

class RotateKeyRequest(_message.Message):
    __slots__ = ["confirm_reuse", "from_version", "generation", "name"]
    CONFIRM_REUSE_FIELD_NUMBER: _ClassVar[int]
    FROM_VERSION_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    confirm_reuse: bool
    from_version: int
    generation: int
    name: str
    def __init__(self, name: _Optional[str] = ..., from_version: _Optional[int] = ..., generation: _Optional[int] = ..., confirm_reuse: bool = ...) -> None: ...

class RotateKeyResponse(_message.Message):
    __slots__ = ["key"]
    KEY_FIELD_NUMBER: _ClassVar[int]
    key: KeyInfo
    def __init__(self, key: _Optional[_Union[KeyInfo, _Mapping]] = ...) -> None: ...

class SecretInfo(_message.Message):
    __slots__ = ["name", "owner", "set_by", "set_unix_ms", "value_bytes"]
    NAME_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    SET_BY_FIELD_NUMBER: _ClassVar[int]
    SET_UNIX_MS_FIELD_NUMBER: _ClassVar[int]
    VALUE_BYTES_FIELD_NUMBER: _ClassVar[int]
    name: str
    owner: bytes
    set_by: bytes
    set_unix_ms: int
    value_bytes: int
    def __init__(self, name: _Optional[str] = ..., value_bytes: _Optional[int] = ..., set_by: _Optional[bytes] = ..., owner: _Optional[bytes] = ..., set_unix_ms: _Optional[int] = ...) -> None: ...

class SignRequest(_message.Message):
    __slots__ = ["input", "is_digest", "name", "version", "wrapped_key"]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    IS_DIGEST_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    WRAPPED_KEY_FIELD_NUMBER: _ClassVar[int]
    input: bytes
    is_digest: bool
    name: str
    version: int
    wrapped_key: bytes
    def __init__(self, name: _Optional[str] = ..., version: _Optional[int] = ..., input: _Optional[bytes] = ..., is_digest: bool = ..., wrapped_key: _Optional[bytes] = ...) -> None: ...

class SignResponse(_message.Message):
    __slots__ = ["public_key", "signature", "type", "version"]
    PUBLIC_KEY_FIELD_NUMBER: _ClassVar[int]
    SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    public_key: bytes
    signature: bytes
    type: KeyType
    version: int
    def __init__(self, signature: _Optional[bytes] = ..., version: _Optional[int] = ..., type: _Optional[_Union[KeyType, str]] = ..., public_key: _Optional[bytes] = ...) -> None: ...

class SignSchnorrRequest(_message.Message):
    __slots__ = ["digest", "is_taproot", "name", "script_root", "version", "wrapped_key"]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    IS_TAPROOT_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    SCRIPT_ROOT_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    WRAPPED_KEY_FIELD_NUMBER: _ClassVar[int]
    digest: bytes
    is_taproot: bool
    name: str
    script_root: bytes
    version: int
    wrapped_key: bytes
    def __init__(self, name: _Optional[str] = ..., version: _Optional[int] = ..., digest: _Optional[bytes] = ..., is_taproot: bool = ..., script_root: _Optional[bytes] = ..., wrapped_key: _Optional[bytes] = ...) -> None: ...

class SignSchnorrResponse(_message.Message):
    __slots__ = ["public_key", "signature", "version", "x_only_key"]
    PUBLIC_KEY_FIELD_NUMBER: _ClassVar[int]
    SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    X_ONLY_KEY_FIELD_NUMBER: _ClassVar[int]
    public_key: bytes
    signature: bytes
    version: int
    x_only_key: bytes
    def __init__(self, signature: _Optional[bytes] = ..., version: _Optional[int] = ..., public_key: _Optional[bytes] = ..., x_only_key: _Optional[bytes] = ...) -> None: ...

class VerifyMacRequest(_message.Message):
    __slots__ = ["mac", "message", "name", "version"]
    MAC_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    mac: bytes
    message: bytes
    name: str
    version: int
    def __init__(self, name: _Optional[str] = ..., version: _Optional[int] = ..., message: _Optional[bytes] = ..., mac: _Optional[bytes] = ...) -> None: ...

class VerifyMacResponse(_message.Message):
    __slots__ = ["version"]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    version: int
    def __init__(self, version: _Optional[int] = ...) -> None: ...

class VersionRun(_message.Message):
    __slots__ = ["first_version", "generation"]
    FIRST_VERSION_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    first_version: int
    generation: int
    def __init__(self, first_version: _Optional[int] = ..., generation: _Optional[int] = ...) -> None: ...

class KeyType(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class BitcoinNetwork(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []
