# SPDX-License-Identifier: Apache-2.0
"""The Python driver's orders for a connected client (tests/integration/sdk_app.py)."""
import uuid
from typing import Any

import novakms
from keys import Keys, encoded

BAD_IDS = [None, "", True, False, 1.0, "\ud800", b"42", uuid.UUID(int=1), [1]]


class App:
    def __init__(self, keys: Keys) -> None:
        self.keys = keys
        self.kms: Any = None

    def call(self, method: str, *arguments: Any, **options: Any) -> Any:
        return self.keys.wait_for(getattr(self.kms, method)(*arguments, **options))

    def code(self, method: str, *arguments: Any, **options: Any) -> int:
        try:
            self.call(method, *arguments, **options)
        except novakms.Error as error:
            return error.code
        return 0

    def obey(self, order: Any) -> Any:
        """Returns None for any other order."""
        a, call = order["request"], self.call
        match order["method"]:
            case "Connect":
                is_async = isinstance(self.keys.kms, novakms.AsyncClient)
                connect = novakms.connect_async if is_async else novakms.connect
                self.kms = self.keys.wait_for(connect(a["socket"], timeout=order["timeoutMs"] / 1000))
                return {"ok": True}
            case "Wallet":
                wallet = self.keys.signer = call("wallet", a["name"], a["id"], version=a.get("version"))
                return {"name": wallet.public_key.name, "address": wallet.address}
            case "Export":
                file = self.keys.wait_for(call("wallet", a["name"], a["id"]).export(a["recipient"]))
                return {"hex": file.hex()}
            case "CurrentSigner":
                return {"version": call("signer", a["name"]).public_key.version}
            case "ForUser":
                return self.for_user(a["name"], a["id"])
            case "Defaults":
                call("derive", "p", **a)
                call("batch_derive", iter([novakms.KeySpec("p", **a), novakms.KeySpec("p")]))
                call("put", "k", "")
                return {"ok": True}
            case "BadIds":
                bare = [self.code("compute_bare_mac", "hooks", "", version=v) for v in (0, None)]
                return {"codes": bare + [code for bad in BAD_IDS for code in (
                    self.code("wallet", "users", bad), self.code("encrypt", "cards", "", user=bad),
                    self.code("batch_encrypt", "cards", [""], user=bad),
                    self.code("compute_mac", "hooks", "", user=bad))]}
        return None

    def for_user(self, name: str, user: Any) -> Any:
        def call(method: str, *arguments: Any, **options: Any) -> Any:
            return self.call(method, name, *arguments, **options, user=user)

        one, many = call("encrypt", "text", associated_data="row"), call("batch_encrypt", ["text"])
        ciphertexts = [call("rewrap", one, associated_data="row"), *call("batch_rewrap", many),
                       call("generate_data_key").ciphertext]
        plaintexts = [call("decrypt", one, associated_data="row"), *call("batch_decrypt", many)]
        mac = self.call("compute_mac", "sessions", "text", user=user)
        bare = self.call("compute_bare_mac", "sessions", "text", version=1, user=user)
        self.call("verify_mac", "sessions", "text", mac, user=user)
        self.call("verify_mac", "sessions", "text", bare, version=1, user=user)
        public_keys = [self.call("sign", "users", bytes(32), user=user).public_key,
                       self.call("get_public_key", "users", user=user).raw,
                       self.call("sign_schnorr", "users", bytes(32), user=user).public_key,
                       self.call("get_schnorr_key", "users", user=user).public_key]
        return {"ciphertexts": list(map(encoded, ciphertexts)), "macs": [encoded(mac), encoded(bare)],
                "plaintexts": list(map(encoded, plaintexts)),
                "publicKeys": list(map(encoded, public_keys))}
