# SPDX-License-Identifier: Apache-2.0
"""Drives the Python SDK: Client, or with the argument `async` AsyncClient."""
import asyncio
import inspect
import os
import signal
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import lines
import novakms
from connected import App
from keys import Keys, unix_ms
from novakms.v1 import frame_pb2, kms_pb2

KDFS: Any = ["nova-v1", "nova-v2"]
DURABILITIES = ["local", "one-peer", "quorum"]
kms: Any = novakms.AsyncClient() if sys.argv[1:] == ["async"] else novakms.Client()
lock: Any = None


async def finish(started: Any) -> Any:
    task = asyncio.current_task()
    assert task
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR2, task.cancel)
    return [entry async for entry in started] if inspect.isasyncgen(started) else await started


def wait_for(result: Any) -> Any:
    return asyncio.run(finish(result)) if isinstance(kms, novakms.AsyncClient) else result


keys = Keys(kms, wait_for)
app = App(keys)


def condition(r: Any) -> Any:
    return [None, "absent", novakms.Version(r.version.hlc, r.version.writer), "none"][r.condition]


def versioned(v: novakms.Versioned) -> dict[str, Any]:
    return dict(version=vars(v.version), expires_unix_ms=unix_ms(v.expires), may_miss=v.may_miss)


def spec(r: Any) -> novakms.KeySpec:
    return novakms.KeySpec(r.path, r.context, r.length or 32, KDFS[r.kdf], r.generation)


def failed_item(error: novakms.Error) -> dict[str, Any]:
    return {"status": {"code": error.code, "message": str(error)},
            **({"stamp": {"hlc": 1}} if error.maybe_executed else {})}


def items(results: list[Any], name: str) -> dict[str, Any]:
    return {"items": [failed_item(r) if isinstance(r, novakms.Error) else {name: r} for r in results]}


def fields(method: str, r: Any, timeout: float) -> dict[str, Any]:
    def call(function: Any, *arguments: Any, **options: Any) -> Any:
        if hasattr(r, "durability"):
            options["durability"] = DURABILITIES[r.durability]
        return wait_for(function(*arguments, **options, timeout=timeout))

    match method:
        case "Derive":
            if r.generation:
                return dict(vars(call(kms.derive_key, **vars(spec(r)))))
            return {"key": call(kms.derive, **vars(spec(r)))}
        case "Put":
            call(kms.put, r.key, r.value, ttl=r.ttl_ms / 1000 or None, only_new=r.only_new)
            return {}
        case "Get":
            read = call(kms.read, r.key, proven_absence=r.proven_absence)
            return dict(value=read.value, expires_unix_ms=unix_ms(read.expires), may_miss=read.may_miss)
        case "Delete":
            return {"existed": call(kms.delete, r.key)}
        case "GetLatest":
            latest = call(kms.get_latest, r.key)
            return {"value": latest.value, **versioned(latest)}
        case "PutIf":
            return versioned(call(kms.put_if, r.key, r.value, condition(r), ttl=r.ttl_ms / 1000 or None,
                                  or_same=r.or_same))
        case "DeleteIf":
            return {"existed": call(kms.delete_if, r.key, condition(r))}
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
        case "GetUsage":
            usage = dict(vars(call(kms.usage)))
            return {"tombstone_retention_ms": round(usage.pop("tombstone_retention") * 1000), **usage}
    me = call(kms.whoami)
    return {**vars(me), "wallet": bytes.fromhex(me.wallet[2:])}


def hold(key: str, options: Any) -> Any:
    async def in_task() -> Any:
        called = asyncio.Event()
        held = await kms.acquire(key, keep_alive=True, on_lost=called.set, **options)
        await asyncio.gather(held.lost.wait(), called.wait())
        return held

    if isinstance(kms, novakms.AsyncClient):
        return wait_for(in_task())
    called = threading.Event()
    held = kms.acquire(key, keep_alive=True, on_lost=called.set, **options)
    return held.lost.wait() and called.wait() and held


def at_once(count: int, call: Any) -> Any:
    async def in_tasks() -> Any:
        return await asyncio.gather(*(call() for _ in range(count)))

    if isinstance(kms, novakms.AsyncClient):
        return wait_for(in_tasks())
    with ThreadPoolExecutor(count) as pool:
        return [future.result() for future in [pool.submit(call) for _ in range(count)]]


def compound(order: Any) -> Any:
    """Runs an order that consists of several calls. Returns None for any other order."""
    global lock
    seconds = {"timeoutMs": "timeout", "ttlMs": "ttl", "skewMs": "max_clock_skew"}
    options = {seconds[name]: ms / 1000 for name, ms in order.items() if name in seconds}
    match order["method"]:
        case "Increment" | "Increments":
            seen = []

            def increment(current: bytes | None) -> str:
                seen.append(current)
                return str(int(current or 0) + 1)

            if "attempts" in order:
                options["attempts"] = order["attempts"]
            if "count" in order:
                results = at_once(order["count"], lambda: kms.update(order["key"], increment, **options))
                return {"values": [result.value.decode() for result in results], "calls": len(seen)}
            stored = wait_for(kms.update(order["key"], increment, **options))
            return {"value": stored.value.decode(), "calls": len(seen)}
        case "BecomeUser":
            os.setuid(order["uid"])
            return {"uid": os.geteuid()}
        case "Jwks":
            return {"jwks": wait_for(kms.jwks(order["name"], **options)),
                    "kid": wait_for(kms.signer(order["name"], version=0, **options)).kid}
        case "Thumbprints":
            return {"jwks": wait_for(kms.jwks(order["name"], kid="thumbprint", **options)),
                    "kid": wait_for(kms.get_public_key(order["name"], **options)).thumbprint}
        case "Hold":
            lock = hold(order["key"], options)
        case "Acquire":
            lock = wait_for(kms.acquire(order["key"], **options))
        case "TryAcquire":
            lock = wait_for(kms.try_acquire(order["key"], **options))
        case "Renew":
            wait_for(lock.renew(**options))
        case "Release":
            wait_for(lock.release(**options))
        case method if method != "Lease":
            return None
    if lock is None:
        return {"busy": True}
    return {"token": str(lock.token), "remainingMs": int(lock.remaining * 1000)}


def obey(order: Any) -> Any:
    try:
        if result := keys.obey(order) or app.obey(order) or compound(order):
            return result
        answer = fields(order["method"], lines.request_of(order), order["timeoutMs"] / 1000)
        return {"response": getattr(kms_pb2, order["method"] + "Response")(**answer)}
    except novakms.Error as e:
        version = getattr(e, "version", None)
        return dict(code=e.code, message=str(e), retryable=e.retryable, maybeExecuted=e.maybe_executed,
                    retryAfterMs=round(e.retry_after * 1000), mayMiss=e.may_miss, reason=e.reason,
                    conditionFailed=isinstance(e, novakms.ConditionFailed),
                    lockLost=isinstance(e, novakms.LockLost),
                    keyChanged=isinstance(e, novakms.KeyChanged),
                    version=version and frame_pb2.Stamp(**vars(version)))
    except (asyncio.CancelledError, KeyboardInterrupt):
        return {"code": novakms.Code.CANCELLED}


signal.signal(signal.SIGUSR2, signal.default_int_handler)
lines.serve(obey)
