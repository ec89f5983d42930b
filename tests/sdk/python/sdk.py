# SPDX-License-Identifier: Apache-2.0
"""Drives the Python SDK: Client, or with the argument `async` AsyncClient."""
import asyncio
import inspect
import signal
import sys
from datetime import datetime
from typing import Any

import lines
import novakms
from novakms.v1 import kms_pb2

KDFS: Any = ["nova-v1", "nova-v2"]
DURABILITIES = ["local", "one-peer", "quorum"]
kms: Any = novakms.AsyncClient() if sys.argv[1:] == ["async"] else novakms.Client()


async def finish(started: Any) -> Any:
    task = asyncio.current_task()
    assert task
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR2, task.cancel)
    return [entry async for entry in started] if inspect.isasyncgen(started) else await started


def spec(r: Any) -> novakms.KeySpec:
    return novakms.KeySpec(r.path, r.context, r.length or 32, KDFS[r.kdf])


def unix_ms(moment: datetime | None) -> int:
    return round(moment.timestamp() * 1000) if moment else 0


def items(results: list[Any], name: str) -> dict[str, Any]:
    return {"items": [{"status": {"code": r.code, "message": str(r)}} if isinstance(r, novakms.Error)
                      else {name: r} for r in results]}


def fields(method: str, r: Any, timeout: float) -> dict[str, Any]:
    def call(function: Any, *arguments: Any, **options: Any) -> Any:
        if hasattr(r, "durability"):
            options["durability"] = DURABILITIES[r.durability]
        result = function(*arguments, **options, timeout=timeout)
        return asyncio.run(finish(result)) if isinstance(kms, novakms.AsyncClient) else result

    match method:
        case "Derive":
            return {"key": call(kms.derive, **vars(spec(r)))}
        case "Put":
            call(kms.put, r.key, r.value, ttl=r.ttl_ms / 1000 or None, only_new=r.only_new)
            return {}
        case "Get":
            read = call(kms.read, r.key, proven_absence=r.proven_absence)
            return dict(value=read.value, expires_unix_ms=unix_ms(read.expires), may_miss=read.may_miss)
        case "Delete":
            return {"existed": call(kms.delete, r.key)}
        case "List":
            return {"entries": [dict(key=e.key, value_bytes=e.size, expires_unix_ms=unix_ms(e.expires))
                                for e in call(kms.list, r.prefix)]}
        case "BatchDerive":
            return items(call(kms.batch_derive, map(spec, r.items)), "key")
        case "BatchGet":
            return items(call(kms.batch_get, r.keys), "value")
        case "BatchPut":
            writes = [novakms.Item(e.key, e.value, e.ttl_ms / 1000 or None) for e in r.entries]
            return items(call(kms.batch_put, writes), "stamp")
    me = call(kms.whoami)
    return {**vars(me), "wallet": bytes.fromhex(me.wallet[2:])}


def obey(order: Any) -> Any:
    try:
        answer = fields(order["method"], lines.request_of(order), order["timeoutMs"] / 1000)
        return {"response": getattr(kms_pb2, order["method"] + "Response")(**answer)}
    except novakms.Error as e:
        return dict(code=e.code, message=str(e), retryable=e.retryable, maybeExecuted=e.maybe_executed,
                    retryAfterMs=round(e.retry_after * 1000), mayMiss=e.may_miss)
    except (asyncio.CancelledError, KeyboardInterrupt):
        return {"code": novakms.Code.CANCELLED}


signal.signal(signal.SIGUSR2, signal.default_int_handler)
lines.serve(obey)
