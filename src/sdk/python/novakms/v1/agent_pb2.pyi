from novakms.v1 import kms_pb2 as _kms_pb2
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class GetApplicationRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class GetApplicationResponse(_message.Message):
    __slots__ = ["derive_generation", "derive_kdf"]
    DERIVE_GENERATION_FIELD_NUMBER: _ClassVar[int]
    DERIVE_KDF_FIELD_NUMBER: _ClassVar[int]
    derive_generation: int
    derive_kdf: _kms_pb2.Kdf
    def __init__(self, derive_kdf: _Optional[_Union[_kms_pb2.Kdf, str]] = ..., derive_generation: _Optional[int] = ...) -> None: ...
