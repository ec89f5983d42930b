# SPDX-License-Identifier: Apache-2.0
"""What only the Python SDK has, against the agent at $NOVAKMS_SOCKET."""
import asyncio
import os
import pickle
import resource
import select
import threading
import types
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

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

    def test_a_batch_refuses_a_mapping(self) -> None:
        for method in self.kms.batch_encrypt, self.kms.batch_decrypt, self.kms.batch_rewrap:
            for rows in {"row": "4111"}, types.MappingProxyType({"row": "4111"}):
                self.assertRaisesRegex(TypeError, "mapping", method, "cards", rows)
        self.assertRaisesRegex(TypeError, "mapping", self.kms.batch_put, {"k": "v"})

    def test_bytes_may_come_from_psycopg2(self) -> None:
        def bytea(data: bytes) -> Any:
            return memoryview(data).cast("c")

        self.kms.create_key("python/bytea", "xaes-256-gcm")
        self.assertEqual(novakms.ciphertext_version(bytea(self.kms.encrypt("python/bytea", ""))), 1)
        version = self.kms.put_if("python/bytea", bytea(b"v"), "none").version
        self.kms.delete_if("python/bytea", novakms.Version(version.hlc, bytea(version.writer)))

    def test_a_clients_defaults_apply_unless_a_call_names_its_own(self) -> None:
        # A node without peers refuses "one-peer", which shows the durability that was sent.
        own = self.enterContext(novakms.Client(timeout=120, kdf="nova-v2", durability="one-peer"))
        v1, v2 = self.kms.derive("p"), self.kms.derive("p", kdf="nova-v2")
        self.assertEqual([own.derive("p", kdf="nova-v1"), own.derive("p")], [v1, v2])
        specs = [novakms.KeySpec("p", kdf="nova-v1"), novakms.KeySpec("p")]
        self.assertEqual(own.batch_derive(specs), [v1, v2])
        self.assertEqual(asyncio.run(novakms.AsyncClient(timeout=120, kdf="nova-v2").derive("p")), v2)
        writes: dict[str, list[Any]] = {"put": ["k", "v"], "delete": ["k"],
                                        "batch_put": [[novakms.Item("k", "v")]]}
        for method, arguments in writes.items():
            with self.assertRaises(novakms.Error) as caught:
                getattr(own, method)(*arguments)
            self.assertEqual(caught.exception.code, novakms.Code.FAILED_PRECONDITION)
            getattr(own, method)(*arguments, durability="local")
            getattr(self.kms, method)(*arguments)
        wrong: Any
        for wrong in ({"kdf": "v2"}, {"kdf": ""}, {"durability": "all"}):
            self.assertRaises(novakms.InvalidArgument, novakms.Client, **wrong)

    def test_calls_work_without_poll_as_under_eventlet(self) -> None:
        with mock.patch.dict(vars(select)):
            del select.poll, select.epoll
            self.assertEqual(self.kms.derive(PATHS[0]), self.keys[0])
            self.kms.put("python/large", bytes(1 << 20))  # Waits for the socket to become writable.

    def test_a_lack_of_descriptors_is_not_blamed_on_the_agent(self) -> None:
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        resource.setrlimit(resource.RLIMIT_NOFILE, (0, limits[1]))
        self.assertRaisesRegex(novakms.Unavailable, r"cannot connect .*Too many open files",
                               novakms.Client().whoami)

    def test_text_is_utf8_and_values_are_in_no_repr(self) -> None:
        self.kms.put("ключ", "secret")
        self.assertEqual(self.kms.get(bytearray("ключ".encode())), b"secret")
        self.assertNotIn("secret", repr([self.kms.read("ключ"), novakms.Item("k", "secret")]))

    def test_a_failed_condition_has_classes_and_crosses_processes(self) -> None:
        stored = self.kms.put_if("python/once", "secret", "absent")
        self.assertEqual(self.kms.get_latest("python/once"), stored)
        self.assertNotIn("secret", repr(stored))
        with self.assertRaises(novakms.AlreadyExists) as caught:
            self.kms.put_if("python/once", "other", "absent")
        self.assertEqual(pickle.loads(pickle.dumps(caught.exception)).version, stored.version)

    def test_a_function_that_fails_is_not_run_again(self) -> None:
        function = mock.Mock(side_effect=novakms.Unavailable("from a nested call"))
        self.assertRaises(novakms.Unavailable, self.kms.update, "python/never", function)
        function.assert_called_once_with(None)
        self.assertRaises(TypeError, self.kms.update, "python/never", lambda _: None)
        self.assertRaises(novakms.NotFound, self.kms.get_latest, "python/never")

    def test_a_block_releases_its_lock(self) -> None:
        with self.assertRaises(ZeroDivisionError), self.kms.acquire("python/lock", ttl=3600):
            raise ZeroDivisionError
        self.assertRaises(novakms.NotFound, self.kms.get_latest, "python/lock")
        with self.assertRaises(novakms.LockLost), self.kms.acquire("python/lock", ttl=3600):
            self.kms.delete_if("python/lock", "none")
        with self.assertRaises(ZeroDivisionError), self.kms.acquire("python/lock", ttl=3600):
            self.kms.delete_if("python/lock", "none")
            raise ZeroDivisionError

    def test_threads_renew_one_lock(self) -> None:
        with self.kms.acquire("python/shared", ttl=3600) as lock, ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda _: lock.renew(), range(20)))

    def test_tasks_renew_one_lock_and_update_with_an_async_function(self) -> None:
        async def main() -> None:
            kms = novakms.AsyncClient(timeout=120)
            async with await kms.acquire("python/async", ttl=3600) as lock:
                await asyncio.gather(*(lock.renew() for _ in range(4)))
                await kms.update("python/derived", lambda _: kms.derive(PATHS[0]))

        asyncio.run(main())
        self.assertRaises(novakms.NotFound, self.kms.get_latest, "python/async")
        self.assertEqual(self.kms.get("python/derived"), self.keys[0])

    def test_a_client_without_a_file_has_no_current_version(self) -> None:
        self.assertRaisesRegex(novakms.Error, "connect", self.kms.wallet, "users", 42)
        self.assertRaises(TypeError, self.kms.signer, "users")
        self.assertEqual(novakms.KeySpec("p").generation, 0)

    def test_errors_have_classes_and_cross_processes(self) -> None:
        self.assertRaises(novakms.NotFound, self.kms.get, "absent")
        self.kms.close()
        with self.assertRaisesRegex(novakms.Error, "closed") as caught:
            self.kms.whoami()
        self.assertEqual(pickle.loads(pickle.dumps(caught.exception)).code, novakms.Code.CANCELLED)


unittest.main()
