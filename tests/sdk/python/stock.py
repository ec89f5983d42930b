# SPDX-License-Identifier: Apache-2.0
"""Drives grpcio with the generated stubs, against the node whose address is the argument."""
import sys
import threading
from pathlib import Path
from typing import Any

import grpc

import lines
from novakms.v1 import kms_pb2, kms_pb2_grpc

stub: Any = None
outcomes: list[str] = []
stopped = threading.Event()


def load(timeout: float) -> None:
    while not stopped.wait(0.01):
        try:
            stub.Put(kms_pb2.PutRequest(key=b"load"), timeout=timeout)
            outcomes.append("")
        except grpc.RpcError as error:
            outcomes.append(error.details())


def obey(order: Any) -> Any:
    global stub
    timeout = order["timeoutMs"] / 1000
    match order["method"]:
        case "Identity":
            files = [Path(order["dir"], name).read_bytes()
                     for name in ("server.crt", "client.key", "client.crt")]
            # The old channel is dropped and not closed, which would cancel its calls.
            stub = kms_pb2_grpc.KmsServiceStub(
                grpc.secure_channel(sys.argv[1], grpc.ssl_channel_credentials(*files)))
        case "Load":
            for _ in range(4):
                threading.Thread(target=load, args=(timeout,)).start()
        case "Count":
            return {"calls": len(outcomes), "failures": list(filter(None, outcomes))}
        case method:
            try:
                return {"response": getattr(stub, method)(lines.request_of(order), timeout=timeout)}
            except grpc.RpcError as error:
                return {"code": error.code().value[0], "message": error.details()}
    return {}


try:
    lines.serve(obey)
finally:
    stopped.set()
