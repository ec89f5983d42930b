# SPDX-License-Identifier: Apache-2.0
"""The Python clients of tools/bench/sdks: blocking, or with the argument asyncio or wallets."""
import asyncio
import itertools
import json
import os
import statistics
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import redis
import redis.asyncio

import novakms

VALUE, DIGEST = bytes(128), bytes(range(32))


def repeat(call: Callable[[], Any], until: float) -> list[float]:
    latencies: list[float] = []
    while (began := time.perf_counter()) < until or not latencies:
        call()
        latencies.append(time.perf_counter() - began)
    return latencies


async def repeat_async(call: Callable[[], Any], until: float) -> list[float]:
    latencies: list[float] = []
    while (began := time.perf_counter()) < until or not latencies:
        await call()
        latencies.append(time.perf_counter() - began)
    return latencies


def wallet_calls() -> dict[str, Callable[[], Any]]:
    kms = novakms.connect()
    wallets = [kms.wallet("users", f"user-{user}") for user in range(int(os.environ["USERS"]))]
    users = itertools.cycle(range(len(wallets)))
    return {"sign": lambda: wallets[next(users)].sign(DIGEST),
            "open and sign": lambda: kms.wallet("users", f"user-{next(users)}").sign(DIGEST)}


async def main(is_async: bool) -> None:
    kms: Any = novakms.AsyncClient() if is_async else novakms.Client()
    peer = (redis.asyncio if is_async else redis).Redis(host="127.0.0.1", port=int(os.environ["PORT"]))
    calls = {"put": lambda: kms.put("k", VALUE), "redis put": lambda: peer.set("k", VALUE),
             "get": lambda: kms.get("k"), "redis get": lambda: peer.get("k"),
             "encrypt": lambda: kms.encrypt("cipher", VALUE), "sign": lambda: kms.sign("wallet", DIGEST)}
    if sys.argv[1:] == ["wallets"]:
        calls = wallet_calls()
    pool = ThreadPoolExecutor(1024)
    for turn in map(json.loads, sys.stdin):
        cpu_s, began = time.process_time(), time.perf_counter()
        work = [calls[turn["call"]]] * turn["callers"], [began + turn["seconds"]] * turn["callers"]
        parts = await asyncio.gather(*map(repeat_async, *work)) if is_async else [
            *pool.map(repeat, *work)]
        cpu_s, seconds = time.process_time() - cpu_s, time.perf_counter() - began
        latencies = [latency for part in parts for latency in part]
        print(json.dumps([len(latencies), seconds, cpu_s, statistics.median(latencies)]), flush=True)


asyncio.run(main(sys.argv[1:] == ["asyncio"]))
