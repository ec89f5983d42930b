# SPDX-License-Identifier: Apache-2.0
"""A driver's side of the conversation that tests/integration/sdk_drivers.py describes."""
import json
import sys
from collections.abc import Callable
from typing import Any

from google.protobuf.json_format import MessageToDict, ParseDict

from novakms.v1 import kms_pb2


def request_of(order: Any) -> Any:
    return ParseDict(order["request"], getattr(kms_pb2, order["method"] + "Request")())


def serve(obey: Callable[[Any], Any]) -> None:
    for line in sys.stdin:
        print(json.dumps(obey(json.loads(line)), default=MessageToDict), flush=True)
