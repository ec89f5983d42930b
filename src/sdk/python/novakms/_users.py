# SPDX-License-Identifier: Apache-2.0
"""Maps a user's id to the name of a child key. tests/vectors/user-ids.json defines the mapping."""
import hashlib
import re
from typing import Any
from urllib.parse import unquote

from ._errors import InvalidArgument

UserId = str | int
_NAME_BYTES_MAX = 255
_ESCAPED = re.compile(rb"[^!-~]|[:#%]")


class _Omitted:
    def __repr__(self) -> str:
        return "<omitted>"


OMITTED: Any = _Omitted()
"""The default of an argument for which None is an error, such as the id of a user who was not found."""


def _bytes_of(user: UserId) -> bytes:
    # Not str(user), which a subclass such as an enum can override.
    try:
        if isinstance(user, int) and not isinstance(user, bool):
            return b"%d" % user
        if isinstance(user, str) and user:
            return str.encode(user)
    except ValueError:  # A lone surrogate. The exception would include the id.
        pass
    raise InvalidArgument("user: must be an int, or a str that is not empty and has no lone surrogate")


def user_key(name: str, user: UserId) -> str:
    if not isinstance(name, str) or "#" in name or "@" in name:
        raise InvalidArgument("name: with a user, must be the name of a key without # or @")
    raw = _bytes_of(user)
    context = _ESCAPED.sub(lambda found: b"%%%02X" % found[0][0], raw).decode()
    if len(name) + 1 + len(context) > _NAME_BYTES_MAX:
        context = "%%" + hashlib.sha256(raw).hexdigest()
    return f"{name}#{context}"


def is_of_an_id(key: str) -> bool:
    """Returns False for a child key that user_key returns for no id."""
    name, _, context = key.partition("#")
    return bool(re.fullmatch("[^%]*|%%[0-9a-f]{64}", context)) or user_key(name, unquote(context)) == key
