# SPDX-License-Identifier: Apache-2.0
"""Runs rows of the load table (tools/stress/sdk-load). Argument: asyncio, threads or grpcio."""
import asyncio
import collections
import itertools
import json
import os
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import novakms

TIMEOUT_S = 300


class Threads:
    """The blocking client. A cancelled call runs on in its thread."""

    def __init__(self) -> None:
        self.kms = novakms.Client(timeout=TIMEOUT_S)
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(2000))

    def __getattr__(self, method: str) -> Any:
        return lambda *arguments: asyncio.to_thread(getattr(self.kms, method), *arguments)


class Generated:
    """grpcio with the generated messages."""

    def __init__(self) -> None:
        import grpc
        from novakms.v1 import keys_pb2, kms_pb2
        channel = grpc.aio.insecure_channel("unix:" + os.environ["NOVAKMS_SOCKET"])
        get = channel.unary_unary("/novakms.v1.KmsService/Get")
        encrypt = channel.unary_unary("/novakms.v1.KeyService/Encrypt")
        self.get = lambda key: get(
            kms_pb2.GetRequest(key=key.encode()).SerializeToString(), timeout=TIMEOUT_S)
        self.encrypt = lambda name, data: encrypt(
            keys_pb2.EncryptRequest(name=name, plaintext=data).SerializeToString(), timeout=TIMEOUT_S)


async def round_trip(kms: Any, row: Any, index: int, completed: Any) -> str:
    plaintext = b"%9d," % index * (row["size"] // 10)
    while True:
        try:
            result = await kms.decrypt("load", await kms.encrypt("load", plaintext))
            break
        except novakms.Error as error:
            if not error.retryable:
                return str(error)
    if next(completed) == row["kills_after"]:
        os.kill(row["agent_pid"], signal.SIGKILL)
    return "ok" if result == plaintext else "another call's response"


async def call(kms: Any, row: Any, data: bytes, index: int) -> str:
    cancel_s = index % 50 / 1000 if row["cancels"] and index % 2 else None
    try:
        started = kms.get(str(len(data))) if row["method"] == "get" else kms.encrypt("load", data)
        return "too short" if len(await asyncio.wait_for(started, cancel_s)) < len(data) else "ok"
    except Exception as error:
        return "ok" if cancel_s is not None and isinstance(error, asyncio.TimeoutError) else str(error)


async def main() -> None:
    clients: Any = {"asyncio": lambda: novakms.AsyncClient(timeout=TIMEOUT_S), "threads": Threads,
                    "grpcio": Generated}
    kms = clients[sys.argv[1]]()
    while line := await asyncio.to_thread(sys.stdin.readline):
        row = json.loads(line)
        data, completed = bytes(row["size"]), itertools.count(1)
        outcomes = await asyncio.gather(*(
            round_trip(kms, row, index, completed) if row["method"] == "round_trip"
            else call(kms, row, data, index) for index in range(row["calls"])))
        print(json.dumps(collections.Counter(outcomes)), flush=True)


asyncio.run(main())
