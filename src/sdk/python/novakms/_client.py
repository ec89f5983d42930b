# SPDX-License-Identifier: Apache-2.0
"""Client and AsyncClient: the same calls, blocking and for asyncio."""
import asyncio
import contextlib
import functools
import inspect
import math
import os
import select
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterator
from typing import Any, Concatenate, ParamSpec, TypeVar, cast

from . import _app, _calls, _key_calls, _tasks
from ._calls import Call, Data, Defaults, Durability, Entry, Kdf
from ._channel import Channel
from ._conditions import Versioned
from ._errors import Code, DeadlineExceeded, InvalidArgument, error_of
from ._jwks import Jwks, Kid, jwks
from ._keys import KeyInfo, PublicKey, SecretInfo
from ._lease import MAX_CLOCK_SKEW_S_DEFAULT, Lease
from ._lock import AsyncLock, Lock, OnLost
from ._retry import Retry, Sleep, Step, Steps, Turn
from ._signer import AsyncSigner, Signer, pin
from ._turns import KeyQueues, Ticket, wait_for_event
from ._update import ATTEMPTS_DEFAULT, Updates
from ._users import OMITTED, UserId, user_key
from ._wallet import AsyncWallet, Wallet, wallet_of

P = ParamSpec("P")
T = TypeVar("T")
C = TypeVar("C")
_Pages = Callable[[C], Call[tuple[list[T], C]]]  # From a cursor to a page and the next cursor.
_CALLS_MAX = 16  # Concurrent calls of one queue, each on its own connection. Further calls wait.
_TIMEOUT_S_MAX = 300.0  # The longest timeout that a node allows.
_NO_TURN = f"the call timed out while it waited behind {_CALLS_MAX} others"


class _Base:
    def __init__(self, socket: str | os.PathLike[str] | None = None, *, timeout: float = 10.0,
                 kdf: Kdf | None = None, durability: Durability | None = None) -> None:
        """Connects on the first call: to `socket`, else $NOVAKMS_SOCKET, else the agent's default
        socket.

        `timeout` (seconds), `kdf` and `durability` apply to calls that name none. The last two default
        to "nova-v1" and "local"; new applications should use connect().
        """
        self._defaults = Defaults(kdf, durability)
        self._path = os.path.abspath(socket or os.environ.get("NOVAKMS_SOCKET")
                                     or f"/tmp/novakms-{os.geteuid()}/agent.sock")
        self._timeout = timeout
        self._is_closed = False
        self._has_app = False  # The client is a result of connect().
        self._enter_process()

    def _enter_process(self) -> None:
        self._channel = Channel(self._path)
        self._reset_queues()
        self._pid = os.getpid()  # Set last, because other threads check it.

    def _reset_queues(self) -> None:
        self._calls: list[Ticket] = []
        self._urgent_calls: list[Ticket] = []  # Of held locks, which must not expire behind a backlog.
        self._updates = Updates()
        self._waiters = KeyQueues()  # Of locks.

    def _check_owner(self) -> None:
        """Drops what belongs to another process or event loop."""
        if self._pid != os.getpid():
            self._enter_process()

    def _begin(self, call: Call[T]) -> float:
        """Applies the client's defaults to the call. Returns its deadline on the monotonic clock."""
        if self._is_closed:
            raise error_of(Code.CANCELLED, "the client is closed")
        self._check_owner()
        self._defaults.fill(call)
        if self._has_app:
            _key_calls.refuse_selector(call)
        timeout = self._timeout if call.timeout is None else call.timeout
        if math.isnan(timeout):
            raise InvalidArgument("timeout: must be a number of seconds")
        if timeout <= 0:
            raise DeadlineExceeded("the timeout left no time to send the call")
        return time.monotonic() + min(timeout, _TIMEOUT_S_MAX)

    def _retry(self, timeout: float | None) -> Retry:
        return Retry(self._timeout if timeout is None else timeout)

    @contextlib.contextmanager
    def _connecting(self) -> Iterator[None]:
        try:
            yield
        except BaseException as error:
            self.close()
            _app.explain(error)
            raise
        self._has_app = True

    def _pin(self, name: str, version: int, expected_public_key: bytes | None,
             timeout: float | None) -> Call[PublicKey]:
        if version is OMITTED and not self._has_app:
            raise TypeError("signer() needs the argument `version`, unless the client is from connect()")
        return pin(name, 0 if version is OMITTED else version, expected_public_key, timeout)

    def _wallet_name(self, name: str, user: UserId) -> str:
        if not self._has_app:
            raise error_of(Code.FAILED_PRECONDITION, "wallet() needs a client from novakms.connect() "
                           "or novakms.connect_async()")
        return user_key(name, user)

    def _wallet_key(self, name: str, version: int | None, expected: bytes | None,
                    timeout: float | None) -> Steps[PublicKey]:
        self._check_owner()
        version = 0 if version is None else _calls.unsigned("version", version)
        cache = self._channel.wallets
        may_call = not self._is_closed and (timeout is None or timeout > 0)
        if may_call and (known := cache.find(name, version)) and expected in (None, known.raw):
            return known
        try:
            key: PublicKey = yield pin(name, version, expected, timeout)
        except BaseException:
            cache.doubt(name, version)
            raise
        cache.add(name, version, key)
        return key

    def close(self) -> None:
        """Closes the connections. Calls in flight run to completion."""
        self._is_closed = True
        self._channel.close()


def _describe(method: Any, make: Callable[..., Any]) -> None:
    """Gives a method the name, docstring and signature of its function in _calls, for help()."""
    made = inspect.signature(make)
    own = inspect.Parameter("self", inspect.Parameter.POSITIONAL_ONLY)
    method.__signature__ = inspect.Signature([own, *made.parameters.values()],
                                             return_annotation=made.return_annotation.__args__[0])
    method.__name__ = method.__qualname__ = make.__name__
    method.__doc__ = make.__doc__


def _blocking(make: Callable[P, Call[T]]) -> Callable[Concatenate["Client", P], T]:
    def method(self: "Client", /, *args: P.args, **kwargs: P.kwargs) -> T:
        return self._run(make(*args, **kwargs))

    _describe(method, make)
    return method


def _block_until(fd: int, writes: bool, seconds: float) -> None:
    # eventlet removes poll and replaces select. The system's own select fails above descriptor 1023.
    if hasattr(select, "poll"):
        poll = select.poll()
        poll.register(fd, select.POLLIN | (select.POLLOUT if writes else 0))
        poll.poll(seconds * 1000)
    else:
        select.select([fd], [fd] if writes else [], [], seconds)


class Client(_Base):
    """The blocking client. Thread-safe, and usable in both parent and child after a fork."""

    derive = _blocking(_calls.derive)
    derive_key = _blocking(_calls.derive_key)
    put = _blocking(_calls.put)
    get = _blocking(_calls.get)
    read = _blocking(_calls.read)
    delete = _blocking(_calls.delete)
    get_latest = _blocking(_calls.get_latest)
    put_if = _blocking(_calls.put_if)
    delete_if = _blocking(_calls.delete_if)
    batch_derive = _blocking(_calls.batch_derive)
    batch_get = _blocking(_calls.batch_get)
    batch_put = _blocking(_calls.batch_put)
    usage = _blocking(_calls.usage)
    whoami = _blocking(_calls.whoami)

    create_key = _blocking(_key_calls.create_key)
    describe_key = _blocking(_key_calls.describe_key)
    rotate_key = _blocking(_key_calls.rotate_key)
    disable_key = _blocking(_key_calls.disable_key)
    encrypt = _blocking(_key_calls.encrypt)
    decrypt = _blocking(_key_calls.decrypt)
    rewrap = _blocking(_key_calls.rewrap)
    generate_data_key = _blocking(_key_calls.generate_data_key)
    batch_encrypt = _blocking(_key_calls.batch_encrypt)
    batch_decrypt = _blocking(_key_calls.batch_decrypt)
    batch_rewrap = _blocking(_key_calls.batch_rewrap)
    sign = _blocking(_key_calls.sign)
    get_public_key = _blocking(_key_calls.get_public_key)
    sign_schnorr = _blocking(_key_calls.sign_schnorr)
    get_schnorr_key = _blocking(_key_calls.get_schnorr_key)
    compute_mac = _blocking(_key_calls.compute_mac)
    compute_bare_mac = _blocking(_key_calls.compute_bare_mac)
    verify_mac = _blocking(_key_calls.verify_mac)
    get_published_key = _blocking(_key_calls.get_published_key)
    get_secret = _blocking(_key_calls.get_secret)

    def list(self, prefix: Data = b"", *, timeout: float | None = None) -> Iterator[Entry]:
        """Yields the keys that start with `prefix`, in byte order. The timeout applies to each page."""
        yield from self._pages(lambda token: _calls.page(prefix, token, timeout), b"")

    def list_keys(self, *, timeout: float | None = None) -> Iterator[KeyInfo]:
        """Yields the named keys in the order of their names. The timeout applies to each page."""
        return self._pages(lambda after: _key_calls.page_of_keys(after, timeout), "")

    def list_secrets(self, *, timeout: float | None = None) -> Iterator[SecretInfo]:
        """Yields the secrets without their values, as list_keys does."""
        return self._pages(lambda after: _key_calls.page_of_secrets(after, timeout), "")

    def wallet(self, name: str, user: UserId, *, version: int | None = None,
               expected_public_key: bytes | None = None, timeout: float | None = None) -> Wallet:
        """Returns the signer of one user's key. It needs a client from connect().

        `user` is a str or an int; 42 and "42" are the same user. The wallet pins the application file's
        current version. Pass `version` for a former wallet."""
        name = self._wallet_name(name, user)
        key = self._perform(self._wallet_key(name, version, expected_public_key, timeout))
        return wallet_of(key, self._run, name)

    def signer(self, name: str, *, version: int = OMITTED, expected_public_key: bytes | None = None,
               timeout: float | None = None) -> Signer:
        """Pins a version of a signing key, and its public key. After connect(), the default is the
        application file's current version. Other clients need `version`, and 0 pins the newest.

        With `expected_public_key`, raises KeyChanged unless the version has that raw public key."""
        return Signer(self._run(self._pin(name, version, expected_public_key, timeout)), self._run, name)

    def jwks(self, name: str, *, kid: Kid = "version", timeout: float | None = None) -> Jwks:
        """Returns the JSON Web Key Set of a signing key's enabled versions, oldest first. Each `kid` is
        that of the version's signer, or with kid="thumbprint" its public key's thumbprint, which stays
        unique in a set that joins keys. This takes one call for each version."""
        return self._perform(jwks(name, kid, self._retry(timeout)))

    def update(self, key: Data, function: Callable[[bytes | None], Data], *, ttl: float | None = None,
               attempts: int = ATTEMPTS_DEFAULT, timeout: float | None = None) -> Versioned:
        """Atomically replaces the value with function(value), or function(None) if there is none.

        The function runs again after a conflict, but at most one of its results is stored. It can
        raise to abort. When `attempts` or `timeout` run out, the last error is raised. An error with
        maybe_executed is never retried. As with put, the new value expires only if `ttl` is given.

        This client's updates of one key run in turn. The timeout includes the wait."""
        self._check_owner()
        return self._perform(self._updates.run(key, function, ttl, attempts, self._retry(timeout)))

    def acquire(self, key: Data, *, ttl: float, max_clock_skew: float = MAX_CLOCK_SKEW_S_DEFAULT,
                keep_alive: bool = False, on_lost: OnLost | None = None,
                timeout: float | None = None) -> Lock:
        """Waits for the lock `key`. Raises DeadlineExceeded if it is still held after `timeout`.

        The lock expires after `ttl` seconds unless renewed. The holder may rely on it for `ttl` minus
        `max_clock_skew`, which must be at least the nodes' MAX_CLOCK_SKEW_MS, in seconds.

        With `keep_alive`, a thread renews the lock until it is released or garbage-collected. If the
        lock is lost, a thread sets its event `lost`, and calls `on_lost` without arguments."""
        lease = Lease(key, ttl, max_clock_skew)
        return cast(Lock, self._acquire(lease, keep_alive, on_lost, timeout, waits=True))

    def try_acquire(self, key: Data, *, ttl: float,
                    max_clock_skew: float = MAX_CLOCK_SKEW_S_DEFAULT, keep_alive: bool = False,
                    on_lost: OnLost | None = None,
                    timeout: float | None = None) -> Lock | None:
        """As acquire, but returns None if another holder has the lock."""
        lease = Lease(key, ttl, max_clock_skew)
        return self._acquire(lease, keep_alive, on_lost, timeout, waits=False)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _acquire(self, lease: Lease, keep_alive: bool, on_lost: OnLost | None,
                 timeout: float | None, *, waits: bool) -> Lock | None:
        if on_lost is not None and (not callable(on_lost) or inspect.iscoroutinefunction(on_lost)):
            raise TypeError("on_lost: must be a function; an async function needs AsyncClient")
        self._check_owner()
        perform: Callable[[Steps[None]], Any] = functools.partial(self._perform, is_urgent=True)
        lock, cleans_up = Lock(lease, self._retry, perform), True
        try:
            if not self._perform(lease.acquire(self._retry(timeout), self._waiters, waits=waits)):
                return None
            if keep_alive or on_lost:
                lock._watch(keep_alive, on_lost)
            cleans_up = False
            return lock
        finally:
            if cleans_up and lease.may_be_stored:
                _tasks.clean_up_blocking(lambda: self._perform(lease.abandon(), True))

    def _pages(self, page: _Pages[C, T], cursor: C) -> Iterator[T]:
        while True:
            entries, cursor = self._run(page(cursor))
            yield from entries
            if not cursor:
                return

    def _perform(self, steps: Steps[T], is_urgent: bool = False) -> T:
        try:
            step = next(steps)
            while True:
                try:
                    result = self._step(step, is_urgent)
                except BaseException as error:
                    step = steps.throw(error)
                else:
                    step = steps.send(result)
        except StopIteration as end:
            return cast(T, end.value)
        finally:
            steps.close()

    def _step(self, step: Step, is_urgent: bool) -> Any:
        if isinstance(step, Call):
            return self._run(step, is_urgent)
        if isinstance(step, Turn):
            return step.ticket.block(step.seconds)
        if isinstance(step, Sleep):
            return time.sleep(step.seconds)
        raise TypeError("function: an async function needs AsyncClient")

    def _run(self, call: Call[T], is_urgent: bool = False) -> T:
        deadline = self._begin(call)
        ticket = Ticket(self._urgent_calls if is_urgent else self._calls, _CALLS_MAX)
        steps = self._channel.call(call, deadline)
        try:
            if not (ticket.enter() or ticket.block(deadline - time.monotonic())):
                raise DeadlineExceeded(_NO_TURN)
            while True:
                _block_until(*next(steps))
        except StopIteration as end:
            return cast(T, end.value)
        finally:
            ticket.leave()
            steps.close()


def _awaiting(make: Callable[P, Call[T]]) -> Callable[Concatenate["AsyncClient", P],
                                                      Coroutine[Any, Any, T]]:
    async def method(self: "AsyncClient", /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await self._run(make(*args, **kwargs))

    _describe(method, make)
    return method


async def _until(fd: int, writes: bool, seconds: float) -> None:
    loop, ready = asyncio.get_running_loop(), asyncio.Event()
    loop.add_reader(fd, ready.set)
    if writes:
        loop.add_writer(fd, ready.set)
    try:
        await wait_for_event(ready, seconds)
    finally:
        loop.remove_reader(fd)
        if writes:
            loop.remove_writer(fd)


class AsyncClient(_Base):
    """The asyncio client, for one loop at a time. A cancelled write may still have taken effect."""

    derive = _awaiting(_calls.derive)
    derive_key = _awaiting(_calls.derive_key)
    put = _awaiting(_calls.put)
    get = _awaiting(_calls.get)
    read = _awaiting(_calls.read)
    delete = _awaiting(_calls.delete)
    get_latest = _awaiting(_calls.get_latest)
    put_if = _awaiting(_calls.put_if)
    delete_if = _awaiting(_calls.delete_if)
    batch_derive = _awaiting(_calls.batch_derive)
    batch_get = _awaiting(_calls.batch_get)
    batch_put = _awaiting(_calls.batch_put)
    usage = _awaiting(_calls.usage)
    whoami = _awaiting(_calls.whoami)

    create_key = _awaiting(_key_calls.create_key)
    describe_key = _awaiting(_key_calls.describe_key)
    rotate_key = _awaiting(_key_calls.rotate_key)
    disable_key = _awaiting(_key_calls.disable_key)
    encrypt = _awaiting(_key_calls.encrypt)
    decrypt = _awaiting(_key_calls.decrypt)
    rewrap = _awaiting(_key_calls.rewrap)
    generate_data_key = _awaiting(_key_calls.generate_data_key)
    batch_encrypt = _awaiting(_key_calls.batch_encrypt)
    batch_decrypt = _awaiting(_key_calls.batch_decrypt)
    batch_rewrap = _awaiting(_key_calls.batch_rewrap)
    sign = _awaiting(_key_calls.sign)
    get_public_key = _awaiting(_key_calls.get_public_key)
    sign_schnorr = _awaiting(_key_calls.sign_schnorr)
    get_schnorr_key = _awaiting(_key_calls.get_schnorr_key)
    compute_mac = _awaiting(_key_calls.compute_mac)
    compute_bare_mac = _awaiting(_key_calls.compute_bare_mac)
    verify_mac = _awaiting(_key_calls.verify_mac)
    get_published_key = _awaiting(_key_calls.get_published_key)
    get_secret = _awaiting(_key_calls.get_secret)

    _loop: asyncio.AbstractEventLoop | None = None

    async def list(self, prefix: Data = b"", *, timeout: float | None = None) -> AsyncIterator[Entry]:
        """As Client.list, for `async for`."""
        async for entry in self._pages(lambda token: _calls.page(prefix, token, timeout), b""):
            yield entry

    def list_keys(self, *, timeout: float | None = None) -> AsyncIterator[KeyInfo]:
        """As Client.list_keys, for `async for`."""
        return self._pages(lambda after: _key_calls.page_of_keys(after, timeout), "")

    def list_secrets(self, *, timeout: float | None = None) -> AsyncIterator[SecretInfo]:
        """As Client.list_secrets, for `async for`."""
        return self._pages(lambda after: _key_calls.page_of_secrets(after, timeout), "")

    async def wallet(self, name: str, user: UserId, *, version: int | None = None,
                     expected_public_key: bytes | None = None,
                     timeout: float | None = None) -> AsyncWallet:
        """As Client.wallet. It needs a client from connect_async()."""
        name = self._wallet_name(name, user)
        key = await self._perform(self._wallet_key(name, version, expected_public_key, timeout))
        return AsyncWallet(key, self._run, name)

    async def signer(self, name: str, *, version: int = OMITTED,
                     expected_public_key: bytes | None = None,
                     timeout: float | None = None) -> AsyncSigner:
        """As Client.signer."""
        key = await self._run(self._pin(name, version, expected_public_key, timeout))
        return AsyncSigner(key, self._run, name)

    async def jwks(self, name: str, *, kid: Kid = "version", timeout: float | None = None) -> Jwks:
        """As Client.jwks."""
        return await self._perform(jwks(name, kid, self._retry(timeout)))

    async def update(self, key: Data, function: Callable[[bytes | None], Data | Awaitable[Data]], *,
                     ttl: float | None = None, attempts: int = ATTEMPTS_DEFAULT,
                     timeout: float | None = None) -> Versioned:
        """As Client.update. The function may be async."""
        self._check_owner()
        return await self._perform(self._updates.run(key, function, ttl, attempts, self._retry(timeout)))

    async def acquire(self, key: Data, *, ttl: float, max_clock_skew: float = MAX_CLOCK_SKEW_S_DEFAULT,
                      keep_alive: bool = False, on_lost: OnLost | None = None,
                      timeout: float | None = None) -> AsyncLock:
        """As Client.acquire: `async with await kms.acquire(key, ttl=30) as lock`.

        A task renews the lock and calls `on_lost`, which may be async."""
        lease = Lease(key, ttl, max_clock_skew)
        return cast(AsyncLock, await self._acquire(lease, keep_alive, on_lost, timeout, waits=True))

    async def try_acquire(self, key: Data, *, ttl: float,
                          max_clock_skew: float = MAX_CLOCK_SKEW_S_DEFAULT, keep_alive: bool = False,
                          on_lost: OnLost | None = None,
                          timeout: float | None = None) -> AsyncLock | None:
        """As Client.try_acquire."""
        lease = Lease(key, ttl, max_clock_skew)
        return await self._acquire(lease, keep_alive, on_lost, timeout, waits=False)

    async def __aenter__(self) -> "AsyncClient":
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def _check_owner(self) -> None:
        super()._check_owner()
        if self._loop is not (loop := asyncio.get_running_loop()):
            self._loop = loop
            self._reset_queues()

    async def _acquire(self, lease: Lease, keep_alive: bool, on_lost: OnLost | None,
                       timeout: float | None, *, waits: bool) -> AsyncLock | None:
        if on_lost is not None and not callable(on_lost):
            raise TypeError("on_lost: must be a function")
        self._check_owner()
        perform: Callable[[Steps[None]], Any] = functools.partial(self._perform, is_urgent=True)
        lock, cleans_up = AsyncLock(lease, self._retry, perform), True
        try:
            if not await self._perform(lease.acquire(self._retry(timeout), self._waiters, waits=waits)):
                return None
            if keep_alive or on_lost:
                lock._watch(keep_alive, on_lost)
            cleans_up = False
            return lock
        except GeneratorExit:  # The task was destroyed, and cannot wait any more.
            cleans_up = False
            raise
        finally:
            if cleans_up and lease.may_be_stored:
                await _tasks.clean_up(lambda: self._perform(lease.abandon(), True))

    async def _pages(self, page: _Pages[C, T], cursor: C) -> AsyncIterator[T]:
        while True:
            entries, cursor = await self._run(page(cursor))
            for entry in entries:
                yield entry
            if not cursor:
                return

    async def _perform(self, steps: Steps[T], is_urgent: bool = False) -> T:
        try:
            step = next(steps)
            while True:
                try:
                    result = await self._step(step, is_urgent)
                except BaseException as error:
                    step = steps.throw(error)
                else:
                    step = steps.send(result)
        except StopIteration as end:
            return cast(T, end.value)
        finally:
            steps.close()

    def _step(self, step: Step, is_urgent: bool) -> Awaitable[Any]:
        if isinstance(step, Call):
            return self._run(step, is_urgent)
        if isinstance(step, Turn):
            return step.ticket.wait(step.seconds)
        return asyncio.sleep(step.seconds) if isinstance(step, Sleep) else step

    async def _run(self, call: Call[T], is_urgent: bool = False) -> T:
        deadline = self._begin(call)
        ticket = Ticket(self._urgent_calls if is_urgent else self._calls, _CALLS_MAX)
        steps = self._channel.call(call, deadline)
        try:
            if not (ticket.enter() or await ticket.wait(deadline - time.monotonic())):
                raise DeadlineExceeded(_NO_TURN)
            while True:
                await _until(*next(steps))
        except StopIteration as end:
            return cast(T, end.value)
        finally:
            ticket.leave()
            steps.close()


def connect(socket: str | os.PathLike[str] | None = None, *, timeout: float = 10.0) -> Client:
    """Connects to an agent that has an application file. The arguments are those of Client.

    The client writes with "quorum", derives keys with the file's KDF and generation, and refuses
    selectors in the names of keys. The error's code is FAILED_PRECONDITION if the agent has no
    application file, and UNIMPLEMENTED if it is too old."""
    client = Client(socket, timeout=timeout)
    with client._connecting():
        client._defaults = client._run(_app.get_defaults())
    return client


async def connect_async(socket: str | os.PathLike[str] | None = None, *,
                        timeout: float = 10.0) -> AsyncClient:
    """As connect, for asyncio."""
    client = AsyncClient(socket, timeout=timeout)
    with client._connecting():
        client._defaults = await client._run(_app.get_defaults())
    return client
