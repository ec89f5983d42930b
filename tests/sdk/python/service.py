# SPDX-License-Identifier: Apache-2.0
"""The FastAPI service of tests/integration/sdk_services.py."""
import asyncio
import json
import socket
from collections.abc import AsyncIterator

import uvicorn
from fastapi import FastAPI, Request
from fastapi.responses import StreamingResponse

import novakms

kms = novakms.AsyncClient(kdf="nova-v2", durability="quorum", timeout=300)


async def read_counter(key: str) -> novakms.Versioned | None:
    try:
        return await kms.get_latest(key)
    except novakms.NotFound:
        return None


async def increment(key: str, read: novakms.Versioned | None) -> int | None:
    count = int(read.value) if read else 0
    try:
        await kms.put_if(key, str(count + 1), read.version if read else "absent")
    except novakms.Error as error:
        if error.maybe_executed:
            return None
        if not isinstance(error, novakms.ConditionFailed):
            raise
    return count


async def steps(account: str, order: bytes, hold: bool) -> AsyncIterator[str]:
    """Starlette cancels this generator when the client disconnects."""
    try:
        async with await kms.acquire("locks/" + account, ttl=3600, keep_alive=True) as lock:
            read = await read_counter("counts/" + account)
            signed = await kms.sign("receipts", order)
            ciphertext = await kms.encrypt("orders", order)
            count = await increment("counts/" + account, read)
            yield json.dumps({"token": str(lock.token), "count": count}) + "\n"
            if hold:
                await kms.sign("receipts", order)  # For the disconnect to cancel.
                await lock.lost.wait()
        yield json.dumps({"signature": signed.signature.hex(), "ciphertext": ciphertext.hex()}) + "\n"
    except novakms.Error as error:
        yield json.dumps({"error": str(error), "retryable": error.retryable}) + "\n"


async def pay(request: Request, account: str, hold: bool) -> StreamingResponse:
    return StreamingResponse(steps(account, await request.body(), hold))


async def main() -> None:
    await kms.create_key("receipts", "ed25519")
    await kms.create_key("orders", "xaes-256-gcm")
    app = FastAPI()
    app.post("/pay")(pay)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        print(listener.getsockname()[1], flush=True)
        config = uvicorn.Config(app, log_level="warning", timeout_graceful_shutdown=1)
        await uvicorn.Server(config).serve([listener])


asyncio.run(main())
