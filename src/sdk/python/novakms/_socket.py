# SPDX-License-Identifier: Apache-2.0
"""Connects to the agent's socket, and explains why that failed."""
import errno
import os
import socket
import struct

from ._errors import Error, InvalidArgument, PermissionDenied, Unavailable

_PEER = struct.Struct("iII")  # struct ucred: pid, uid, gid.
_PATH_BYTES_MAX = 107  # Of sun_path, without its NUL.


def _impossible_path(path: str, why: str) -> Error:
    return InvalidArgument(f"{path} cannot be a socket ({why}): "
                           "set NOVAKMS_SOCKET to the socket of your own novakms-agent")


def _wrong_user(path: str, why: str) -> Error:
    return PermissionDenied(f"this process runs as user {os.geteuid()} and may not use {path} ({why}): "
                            "novakms-agent serves only its own user and root, so start it as this user")


def _connect_error(path: str, error: OSError) -> Error:
    why = error.strerror or str(error)
    if error.errno in (errno.ENOENT, errno.ECONNREFUSED):
        if os.uname().machine not in ("x86_64", "aarch64"):
            why += "; it is packaged only for x86-64 and 64-bit ARM Linux, so build it from source"
        return Unavailable(f"no agent answers at {path} ({why}): start this program as "
                           "`novakms-agent [OPTIONS] -- COMMAND`")
    if error.errno in (errno.EACCES, errno.EPERM):
        return _wrong_user(path, why)
    if error.errno in (errno.ENOTDIR, errno.ELOOP, errno.EPROTOTYPE):
        return _impossible_path(path, why)
    if error.errno == errno.EAGAIN:
        why = "too many connections wait for the agent to accept them"
    return Unavailable(f"cannot connect to {path} ({why})")


def connect(path: str) -> tuple[socket.socket, int]:
    """Returns a non-blocking connection and the user who listens, who is this user or root."""
    if len(os.fsencode(path)) > _PATH_BYTES_MAX:
        raise _impossible_path(path, f"the path is longer than {_PATH_BYTES_MAX} bytes")
    sock = None
    try:
        sock = socket.socket(socket.AF_UNIX)
        sock.setblocking(False)
        sock.connect(path)
        _, uid, _ = _PEER.unpack(sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _PEER.size))
    except OSError as error:
        if sock:
            sock.close()
        raise _connect_error(path, error) from None
    if uid not in (0, os.geteuid()):
        sock.close()
        raise PermissionDenied(f"{path} belongs to user {uid}, who is neither this user nor root: "
                               "set NOVAKMS_SOCKET to the socket of your own novakms-agent")
    return sock, uid


def declined(path: str, agent_uid: int, reason: str) -> Error:
    """The error for a connection that the agent closed before the first call. `reason` may be empty."""
    if agent_uid != os.geteuid():
        return _wrong_user(path, f"the agent runs as user {agent_uid}")
    return Unavailable(f"novakms-agent at {path} closed the connection before the call was sent "
                       f"({reason or 'it may be stopping, or have too many connections'})")
