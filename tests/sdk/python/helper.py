# SPDX-License-Identifier: Apache-2.0
"""Runs the test helper with the options in $OPTIONS, reports it as a line of JSON, and stops it when a
line arrives. tests/sdk/node/helper.mjs and tests/sdk/go/helper do the same."""
import json
import os
import sys

from novakms_testing import DevKms

options = json.loads(os.environ["OPTIONS"])
with DevKms(options.get("settings"), app=options.get("app"), programs=options.get("programs"),
            timeout=options["timeoutMs"] / 1000) as dev:
    if os.fork() == 0:
        sys.exit()  # A child that leaves the block must not stop the programs.
    os.wait()
    key = dev.client().derive("k", timeout=120).hex()
    if "app" in options:  # eth-account is not installed here.
        wallet = dev.client().wallet("users", 42, timeout=120)
        assert len(wallet.sign(bytes(32), timeout=120)) == 65
        key += wallet.address
    print(json.dumps({"socket": dev.socket, "devDir": str(dev.dev_dir), "key": key, "log": dev.log()}),
          flush=True)
    sys.stdin.readline()
