// SPDX-License-Identifier: Apache-2.0
// Locks and updates under cancellation and load, against the agent at $NOVAKMS_SOCKET.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { connect, createServer } from "node:net";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Client, KmsError, LockLostError } from "novakms";

const ttlMs = 3_600_000;
const timeoutMs = 60_000;
const kms = new Client({ timeoutMs });
const increment = (value) => `${Number(value ?? 0) + 1}`;
const assertFree = (key) => assert.rejects(kms.getLatest(key), { code: "NOT_FOUND" });
const check = (name, body) => test(name, { timeout: timeoutMs }, () => body(randomUUID()));

/** Replaces the next putIf of any client. `replacement` gets a function that sends it, its options and its value. */
function interceptWrite(replacement) {
  const { putIf } = Client.prototype;
  Client.prototype.putIf = function (key, value, condition, options) {
    Client.prototype.putIf = putIf;
    const send = () =>
      this.putIf(key, value, condition, { ...options, timeoutMs, signal: undefined });
    return replacement(send, options, value);
  };
}

/** The body gets a function that advances the clock of leases and deadlines. Timers run as usual. */
async function withStoppedClock(body) {
  const { putIf } = Client.prototype;
  const alive = setTimeout(() => {}, timeoutMs); // A lock's timers do not keep the process alive.
  let now = Math.ceil(performance.now());
  // Node.js 18 refuses an assignment, because the inherited method is read-only.
  Object.defineProperty(performance, "now", { value: () => now, configurable: true });
  try {
    await body((ms) => {
      now += ms;
    });
  } finally {
    Reflect.deleteProperty(performance, "now");
    clearTimeout(alive);
    Client.prototype.putIf = putIf;
  }
}

check("a release survives a cancellation, and is no loss", async (key) => {
  const lock = await kms.acquire(key, { ttlMs });
  const { lost } = lock;
  await lock.release({ signal: AbortSignal.abort() });
  await assertFree(key);
  assert.deepEqual([lost.aborted, lock.lost.aborted], [false, false]);
});

check("a cancelled acquire lets its write finish, and removes it", async (key) => {
  const request = new AbortController();
  interceptWrite(async (send, { signal }) => {
    await null;
    request.abort();
    assert.ok(!signal.aborted, "the write could take effect after the cleanup");
    return send();
  });
  await assert.rejects(kms.acquire(key, { ttlMs, signal: request.signal }), { code: "CANCELLED" });
  await kms.acquire(key, { ttlMs }); // Polls, because the cleanup may still be running.
  await assert.rejects(kms.acquire(key, { ttlMs, timeoutMs: 0 }), /tryAcquire/);
});

check("an acquisition's write may outlast the deadline", (key) =>
  withStoppedClock(async () => {
    interceptWrite(async (send, options) => {
      assert.equal(options.timeoutMs, 6000);
      return send();
    });
    await kms.acquire(key, { ttlMs, timeoutMs: 5000 });
  }),
);

check("a renewal that hangs leaves time for another", (key) =>
  withStoppedClock(async (advance) => {
    const lock = await kms.acquire(key, { ttlMs, maxClockSkewMs: ttlMs - 90, keepAlive: true });
    advance(30);
    await new Promise((renewed, fail) => {
      lock.lost.onabort = () => fail(lock.lost.reason);
      interceptWrite(async (_, options) => {
        advance(options.timeoutMs);
        interceptWrite((send) => send().finally(renewed));
        throw new KmsError("DEADLINE_EXCEEDED", "no response", { maybeExecuted: true });
      });
    });
    await lock.release();
  }),
);

check("only one waiter polls", async (key) => {
  const [lock, request] = [await kms.acquire(key, { ttlMs }), new AbortController()];
  const values = [];
  const polled = new Promise((done) => {
    interceptWrite(function record(send, _, value) {
      const result = send();
      if (values.push(value) < 4) interceptWrite(record);
      else done();
      return result;
    });
  });
  const waiters = Array.from({ length: 8 }, () => kms.withLock(key, { ttlMs }, () => {}));
  const cancelled = kms.acquire(key, { ttlMs, signal: request.signal });
  await polled;
  request.abort();
  await assert.rejects(cancelled, { code: "CANCELLED" });
  assert.equal(await kms.tryAcquire(key, { ttlMs, timeoutMs: ttlMs }), undefined);
  await assert.rejects(kms.acquire(key, { ttlMs: 6000, timeoutMs: 50 }), {
    code: "DEADLINE_EXCEEDED",
  });
  await Promise.all([lock.release(), ...waiters]);
  assert.equal(new Set(values).size, 1);
});

check("a queued waiter does not ask for a lock that was just seen held", (key) =>
  withStoppedClock(async (advance) => {
    const lock = await kms.acquire(key, { ttlMs });
    const secondPoll = new Promise((paused) => {
      interceptWrite((send) => {
        const result = send();
        interceptWrite((sendNext) => new Promise(paused).then(sendNext));
        return result;
      });
    });
    const first = kms.acquire(key, { ttlMs });
    const resume = await secondPoll;
    interceptWrite(() => Promise.reject(new Error("it asks")));
    await assert.rejects(kms.acquire(key, { ttlMs, timeoutMs: 10 }), {
      message: /another holder/,
      maybeExecuted: false,
    });
    advance(1); // A poll from before a call says nothing about it.
    await assert.rejects(kms.acquire(key, { ttlMs, timeoutMs: 10 }), { message: /it asks/ });
    await lock.release();
    resume();
    await first;
  }),
);

check("most of a cancelled burst of acquisitions is never sent", async (key) => {
  const requests = Array.from({ length: 200 }, () => new AbortController());
  await kms.whoami();
  const results = requests.map(({ signal }, n) =>
    kms.acquire(key + n, { ttlMs, signal }).catch((error) => error),
  );
  await setImmediate();
  for (const request of requests) request.abort();
  assert.ok((await Promise.all(results)).filter((error) => error.maybeExecuted).length <= 128);
  const signal = AbortSignal.timeout(timeoutMs);
  while (!(await kms.list(key, { signal }).next()).done); // The cleanup may still be running.
});

check("a release overtakes a renewal that hangs", async (key) => {
  const lock = await kms.acquire(key, { ttlMs });
  await new Promise((executed) => {
    interceptWrite((send) => send().then(() => new Promise(executed)));
    lock.renew();
  });
  await lock.release();
  await assertFree(key);
});

check("a held lock does not wait behind other calls", async (key) => {
  const relay = createServer((near) => {
    const far = connect(process.env.NOVAKMS_SOCKET).unref();
    near
      .unref()
      .on("error", () => {})
      .pipe(far)
      .on("error", () => {})
      .pipe(near);
  });
  await once(relay.listen(`${key.slice(0, 8)}.sock`), "listening");
  const relayed = new Client({ socket: relay.address(), timeoutMs });
  const [[first], lock] = await Promise.all([
    once(relay, "connection"),
    relayed.acquire(key, { ttlMs }),
  ]);
  try {
    first.unpipe();
    await lock.renew();
    await lock.release();
  } finally {
    first.destroy();
    relayed.close();
    relay.close();
  }
  await assertFree(key);
});

check("a loss is final, and is seen by a holder that blocks the event loop", async (key) => {
  let lossCount = 0;
  const onLost = () => lossCount++;
  const lock = await kms.acquire(key, { ttlMs, maxClockSkewMs: ttlMs - 200, onLost });
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, lock.remainingMs);
  assert.ok(lock.lost.reason instanceof LockLostError);
  await assert.rejects(lock.renew(), LockLostError);
  await assert.rejects(lock.release(), LockLostError);
  await assertFree(key);
  assert.equal(lossCount, 1);
});

check("a lock that is kept alive lets the process exit", async (key) => {
  await kms.acquire(key, { ttlMs: 10_000 * ttlMs, keepAlive: true });
  for (const wrong of [{ keepAlive: "no" }, { onLost: true }])
    await assert.rejects(kms.tryAcquire(key, { ttlMs, ...wrong }), { code: "INVALID_ARGUMENT" });
});

check("queued updates time out and are cancelled", async (key) => {
  const [events, request] = [new EventEmitter(), new AbortController()];
  const proceed = once(events, "proceed");
  const first = kms.update(key, (value) => proceed.then(() => increment(value)));
  const late = kms.update(key, assert.fail, { timeoutMs: 0 });
  const cancelled = kms.update(key, assert.fail, { signal: request.signal });
  const last = kms.update(key, increment);
  request.abort();
  await Promise.all([
    assert.rejects(cancelled, { code: "CANCELLED", maybeExecuted: false }),
    assert.rejects(late, { message: /other updates/, retryable: true }),
  ]);
  events.emit("proceed");
  await Promise.all([first, last]);
  assert.equal(`${await kms.get(key)}`, "2");
});

check("an updater may wait for other updates of its key", async (key) => {
  const outer = kms.update(key, async (value) => {
    if (!value) await Promise.all([kms.update(key, increment), queued]);
    return increment(value);
  });
  const queued = kms.update(key, increment);
  assert.equal(`${(await outer).value}`, "3");
});
