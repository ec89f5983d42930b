# SPDX-License-Identifier: Apache-2.0
"""The JSON Web Key Set (RFC 7517) of a signing key."""
from typing import Literal

from . import _key_calls
from ._errors import Code, Error, InvalidArgument
from ._retry import Retry, Steps
from ._signer import check_can_sign

Jwks = dict[str, list[dict[str, str]]]
Kid = Literal["version", "thumbprint"]
_ALGORITHMS = {"p256": "ES256", "secp256k1": "ES256K", "ed25519": "EdDSA"}


def jwks(name: str, kid: Kid, retry: Retry) -> Steps[Jwks]:
    if kid not in ("version", "thumbprint"):
        raise InvalidArgument("kid: must be one of version, thumbprint")
    info = yield _key_calls.describe_key(name, timeout=retry.seconds_left)
    check_can_sign(name, info.type)
    keys: list[dict[str, str]] = []
    while (version := info.lowest_enabled_version + len(keys)) <= info.newest_version:
        try:
            key = yield _key_calls.get_public_key(name, version=version, timeout=retry.seconds_left)
            keys.append({**key.jwk, "kid": key.kid if kid == "version" else key.thumbprint,
                         "alg": _ALGORITHMS[info.type], "use": "sig"})
        except Error as error:
            if error.retryable:  # A key with many versions can reach the rate limit.
                yield retry.pause(error)
                continue
            if error.code == Code.FAILED_PRECONDITION:
                info = yield _key_calls.describe_key(name, timeout=retry.seconds_left)
            if info.lowest_enabled_version <= version:
                raise
            keys.clear()  # This version and all older ones were disabled meanwhile.
    return {"keys": keys}
