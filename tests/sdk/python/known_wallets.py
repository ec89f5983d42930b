# SPDX-License-Identifier: Apache-2.0
"""When wallet() makes a call, against an agent with sdk_app.py's file. It disables keys."""
import unittest
from unittest import mock

import novakms
from novakms._signer import pin


class KnownWallets(unittest.TestCase):
    def setUp(self) -> None:
        self.kms = self.enterContext(novakms.connect(timeout=120))
        self.now = 0.0
        self.enterContext(mock.patch("novakms._wallet_cache.time", monotonic=lambda: self.now))
        self.pin = self.enterContext(mock.patch("novakms._client.pin", wraps=pin))

    def calls(self, name: str, *users: int, step: float = 1e-6) -> int:
        self.pin.reset_mock()
        for user in users:
            self.now += step
            self.assertEqual(self.kms.wallet(name, user).public_key.name, f"{name}#{user}")
        return int(self.pin.call_count)

    def test_one_call_confirms_all_users(self) -> None:
        self.assertEqual(self.calls("users", 1, 2, 1, 2), 2)
        self.now += 0.01
        self.assertEqual(self.calls("users", 1, 2, 1, 2), 1)
        with self.assertRaises(novakms.KeyChanged):
            self.kms.wallet("users", 1, expected_public_key=b"another")

    def test_a_growing_pool_forgets_nothing(self) -> None:
        self.calls("users", 1)
        with mock.patch("novakms._channel.Channel._pop", return_value=None):  # All are busy.
            self.assertEqual(self.calls("users", 2, 1), 1)

    def test_a_frozen_clock_confirms_nothing(self) -> None:
        self.assertEqual(self.calls("users", 1, 1, step=0), 2)

    def test_memory_is_bounded(self) -> None:
        with mock.patch("novakms._wallet_cache.WALLETS_MAX", 2):
            self.assertEqual(self.calls("users", 1, 2, 3, 4, 1), 5)

    def test_disables(self) -> None:
        other = self.enterContext(novakms.Client(timeout=120))
        for name, client, delay in ("posts", self.kms, 0.0), ("logins", other, 0.01):
            self.calls(name, 1, 2)
            client.disable_key(name, 1)
            self.now += delay
            for user in 1, 2:
                self.assertRaisesRegex(novakms.Error, "disabled", self.calls, name, user)

    def test_an_id_is_associated_data(self) -> None:
        ciphertext = self.kms.encrypt("cards", "text", associated_data=42)
        self.assertEqual(self.kms.decrypt("cards", ciphertext, associated_data="42"), b"text")
        items = [novakms.CipherItem(ciphertext, 42)]
        self.assertEqual(self.kms.batch_decrypt("cards", items), [b"text"])
        self.assertRaises(TypeError, self.kms.encrypt, "cards", "text", associated_data=True)


unittest.main()
