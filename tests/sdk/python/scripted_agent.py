# SPDX-License-Identifier: Apache-2.0
"""Stands at $NOVAKMS_SOCKET for an agent in trouble. It prints each request as a line of JSON, and
then does as a line of its input says: {"response"}, {"code", "message", "details"}, or {"hang"}."""
import json
import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc
from google.protobuf.json_format import MessageToDict, ParseDict
from google.rpc.status_pb2 import Status

from novakms.v1 import (agent_pb2, agent_pb2_grpc, frame_pb2, keys_pb2, keys_pb2_grpc, kms_pb2,
                        kms_pb2_grpc)


def answer(method: str, request: Any, context: Any) -> Any:
    ended = threading.Event()
    context.add_callback(ended.set)
    print(json.dumps({"request": MessageToDict(request, preserving_proto_field_name=True),
                      "method": method, "seconds": context.time_remaining()}), flush=True)
    script = json.loads(sys.stdin.readline())
    if "hang" in script:
        print(json.dumps({"ended": ended.wait()}), flush=True)
    if "code" in script:
        status = Status(code=script["code"], message=script["message"])
        status.details.add().Pack(ParseDict(script["details"], frame_pb2.ErrorDetails()))
        context.set_trailing_metadata([("grpc-status-details-bin", status.SerializeToString())])
        context.abort(next(c for c in grpc.StatusCode if c.value[0] == status.code), status.message)
    of_keys = keys_pb2.DESCRIPTOR.services_by_name["KeyService"].methods_by_name
    kind = (getattr(keys_pb2, of_keys[method].output_type.name) if method in of_keys
            else getattr(agent_pb2 if method == "GetApplication" else kms_pb2, method + "Response"))
    return ParseDict(script.get("response", {}), kind())


class Service:
    def __getattr__(self, method: str) -> Any:
        return lambda request, context: answer(method, request, context)


server = grpc.server(ThreadPoolExecutor(1))
kms_pb2_grpc.add_KmsServiceServicer_to_server(Service(), server)
keys_pb2_grpc.add_KeyServiceServicer_to_server(Service(), server)
agent_pb2_grpc.add_AgentServiceServicer_to_server(Service(), server)
server.add_insecure_port("unix:" + os.environ["NOVAKMS_SOCKET"])
server.start()
print("{}", flush=True)
server.wait_for_termination()
