# SPDX-License-Identifier: Apache-2.0
"""An application around the module of docs/developers/secrets.md. Each line of JSON gets one:

    {"source": PYTHON, "socket": PATH}   starts the module afresh; responds with the statement
    {"file": BASE64, "pauses": BOOL}     responds with the serial number or the error
    {}                                   responds with the secrets

With "pauses", the driver says "paused" between its first read and write, and waits for a line."""
import base64
import json
import os
import sys
from typing import Any
from unittest import mock

import novakms


def receive(module: dict[str, Any], file: bytes, pauses: bool) -> object:
    update = module["kms"].update

    def update_with_pause(key: str, function: Any) -> Any:
        def replace(stored: bytes | None) -> Any:
            nonlocal pauses
            if pauses:
                pauses = False
                print('"paused"', flush=True)
                input()
            return function(stored)
        return update(key, replace, timeout=120)

    try:
        with mock.patch.object(module["kms"], "update", update_with_pause):
            return module["receive"](file)
    except (module["Refused"], novakms.Error) as error:
        return f"{type(error).__name__}: {error}"


def main() -> None:
    module: dict[str, Any] = {}
    for order in map(json.loads, sys.stdin):
        if "source" in order:
            module, os.environ["NOVAKMS_SOCKET"] = {}, order["socket"]
            exec(order["source"], module)
            response = module["inbox"].statement
        elif "file" in order:
            response = receive(module, base64.b64decode(order["file"]), order.get("pauses", False))
        else:
            response = module["load"]()
        print(json.dumps(response), flush=True)


if __name__ == "__main__":
    main()
