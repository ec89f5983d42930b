# SPDX-License-Identifier: Apache-2.0
"""What connect() asks the agent about its application file."""
from typing import Any

from ._calls import KDFS, Call, Defaults
from ._errors import Code, Error, error_of
from .v1 import agent_pb2 as pb


class _AgentCall(Call[Defaults]):
    @property
    def service(self) -> str:
        return "AgentService"

    @property
    def is_write(self) -> bool:
        return False

    def read(self, answer: bytes) -> Defaults:
        return self.result(pb.GetApplicationResponse.FromString(answer))


def _defaults(response: Any) -> Defaults:
    for name, number in KDFS.items():
        if number == response.derive_kdf:
            return Defaults(name, "quorum", response.derive_generation)
    raise error_of(Code.FAILED_PRECONDITION,
                   "the application file names a KDF that this SDK does not know: upgrade the SDK")


def get_defaults() -> Call[Defaults]:
    return _AgentCall("GetApplication", pb.GetApplicationRequest(), _defaults, None)


def explain(error: BaseException) -> None:
    """Raises a clearer error if get_defaults failed because the agent lacks the method."""
    if isinstance(error, Error) and error.code == Code.UNIMPLEMENTED:
        raise error_of(Code.UNIMPLEMENTED, "novakms-agent is too old for connect(): upgrade it to "
                       "0.4.0 or later, and start it with --app FILE") from None
