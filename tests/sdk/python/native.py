# SPDX-License-Identifier: Apache-2.0
"""What only the Python SDK has, against the agent at $NOVAKMS_SOCKET."""
import asyncio
import os
import pickle
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import novakms

PATHS = [f"path/{n}" for n in range(200)]


class Native(unittest.TestCase):
    def setUp(self) -> None:
        self.kms = self.enterContext(novakms.Client(timeout=120))
        self.keys = self.kms.batch_derive(map(novakms.KeySpec, PATHS))

    def test_tasks_get_their_own_answers_in_one_loop_after_another(self) -> None:
        kms = novakms.AsyncClient(timeout=120)

        async def derive_all() -> list[bytes]:
            return list(await asyncio.gather(*map(kms.derive, PATHS)))

        for _ in range(2):
            self.assertEqual(asyncio.run(derive_all()), self.keys)

    def test_forks_while_more_threads_call_than_have_a_turn(self) -> None:
        done = threading.Event()

        def call(n: int) -> None:
            while not done.is_set():
                self.assertEqual(self.kms.derive(PATHS[n]), self.keys[n])

        with ThreadPoolExecutor(20) as pool:
            threads = pool.map(call, range(20))
            try:
                for _ in range(5):
                    self.fork()
            finally:
                done.set()
            list(threads)

    def test_a_child_leaves_idle_connections_to_its_parent(self) -> None:
        self.fork()
        self.assertEqual(self.kms.derive(PATHS[0]), self.keys[0])

    def fork(self) -> None:
        if (child := os.fork()) == 0:
            try:
                with self.kms:
                    key = self.kms.derive(PATHS[-1])
                os._exit(key != self.keys[-1])
            finally:
                os._exit(2)
        self.assertEqual(os.waitpid(child, 0)[1], 0)

    def test_arguments_that_would_mean_something_else_are_refused(self) -> None:
        wrong: Any
        for wrong in ({"ttl": 0}, {"ttl": -1}, {"ttl": float("nan")}, {"durability": "all"},
                      {"timeout": float("nan")}):
            self.assertRaises(novakms.InvalidArgument, self.kms.put, "k", "v", **wrong)
        for wrong in ({"length": 0}, {"length": -1}, {"kdf": "v2"}):
            self.assertRaises(novakms.InvalidArgument, self.kms.derive, "p", **wrong)
        self.assertRaises(TypeError, self.kms.put, "k", 5)
        self.assertRaises(TypeError, self.kms.batch_get, "key")

    def test_text_is_utf8_and_values_are_in_no_repr(self) -> None:
        self.kms.put("ключ", "secret")
        self.assertEqual(self.kms.get(bytearray("ключ".encode())), b"secret")
        self.assertNotIn("secret", repr([self.kms.read("ключ"), novakms.Item("k", "secret")]))

    def test_errors_have_classes_and_cross_processes(self) -> None:
        self.assertRaises(novakms.NotFound, self.kms.get, "absent")
        self.kms.close()
        with self.assertRaisesRegex(novakms.Error, "closed") as caught:
            self.kms.whoami()
        self.assertEqual(pickle.loads(pickle.dumps(caught.exception)).code, novakms.Code.CANCELLED)


unittest.main()
