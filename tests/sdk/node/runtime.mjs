// SPDX-License-Identifier: Apache-2.0
// The SDK inside other people's programs: fake clocks, forgotten clients, shared signals, subclasses and
// missing values. It needs the agent at $NOVAKMS_SOCKET.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mock, test } from "node:test";
import { Client } from "novakms";
import { KmsSigner } from "novakms/ethers";

const timeoutMs = 120_000;

/** Runs an async function in a new process, which must then exit by itself. Returns its warnings. */
function run(main, ...functions) {
  const program = `const assert = require("node:assert/strict"), timeoutMs = ${timeoutMs};
    (${main})(${functions}).then(() => console.log("done"))`;
  const options = { timeout: timeoutMs, encoding: "utf8" };
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    ["--expose-gc", "-e", program],
    options,
  );
  assert.deepEqual([status, stdout.includes("done")], [0, true], stderr);
  return stderr;
}

// Each installs a clock that stands still, and returns a function that removes it.
const CLOCKS = {
  globals: () => {
    // As Jest does. Node's own modules keep the real `process`.
    const real = { setTimeout, clearTimeout, setImmediate, queueMicrotask, performance, process };
    for (const name in real) globalThis[name] = () => {};
    globalThis.performance = { now: () => 0 };
    globalThis.process = Object.create(real.process, { nextTick: { value() {} } });
    return () => Object.assign(globalThis, real);
  },
  "node:test": () => {
    const { timers } = require("node:test").mock;
    timers.enable();
    return () => timers.reset();
  },
};

async function useClient(beforeLoading, afterLoading) {
  const early = beforeLoading();
  const kms = new (require("novakms").Client)({ timeoutMs });
  const restore = afterLoading() ?? early;
  const path = `silent-${process.pid}`;
  const server = require("node:net")
    .createServer((socket) => socket.unref())
    .listen(path)
    .unref();
  const stalled = new kms.constructor({ socket: path, timeoutMs: 20 });
  for (const isFake of [true, false]) {
    const lock = await kms.acquire(path, { ttlMs: 3_600_000, keepAlive: true });
    const late = { code: "DEADLINE_EXCEEDED" };
    await assert.rejects(kms.acquire(path, { ttlMs: 6000, timeoutMs: 50 }), late);
    await assert.rejects(stalled.get("k"), late);
    await lock.release();
    if (isFake) restore();
  }
  server.close();
}

for (const [name, install] of Object.entries(CLOCKS)) {
  const isMissing = name === "node:test" && !mock.timers;
  const options = { skip: isMissing && "this Node.js has no mock timers" };
  test(`calls, deadlines and retries ignore a fake clock: ${name}`, options, () => {
    run(useClient, install, () => {});
    run(useClient, () => {}, install);
  });
}

test("idle clients hold a bounded number of connections, and collected clients none", () => {
  run(async () => {
    const { Client } = require("novakms");
    const count = () => require("node:fs").readdirSync("/proc/self/fd").length;
    const shared = new Client({ timeoutMs });
    await shared.whoami();
    const before = count();
    await (async () => {
      const clients = Array.from({ length: 100 }, () => new Client({ timeoutMs }));
      for (const kms of [...clients, ...clients]) await kms.whoami();
      assert.ok(count() <= before + 64);
    })();
    const orphaned = new Client({ timeoutMs }).batchDerive([{ path: "p" }]);
    do {
      gc();
      await shared.whoami();
    } while (count() > before);
    await orphaned;
  });
});

test("many calls share a signal without a warning", () => {
  const warnings = run(async () => {
    const kms = new (require("novakms").Client)({ timeoutMs });
    const { signal } = new AbortController();
    const calls = Array.from({ length: 20 }, (_, n) => [
      kms.whoami({ signal }),
      kms.update("runtime/updated", () => "v", { signal }),
      kms.acquire(`runtime/${n}`, { ttlMs: 3_600_000, signal }).then((lock) => lock.release()),
    ]);
    await Promise.all(calls.flat());
    assert.equal(require("node:events").getEventListeners(signal, "abort").length, 0);
  });
  assert.equal(warnings, "");
});

test("a program for 0.3.0 keeps working, and is warned of undefined values once", () => {
  const warnings = run(async () => {
    const kms = new (require("novakms").Client)({ timeoutMs });
    const key = await kms.derive("p");
    for (const field of ["derivation", "hasApp", "keyName", "cipherFields", "versionFields", "mac"])
      kms[field] = "of a subclass";
    assert.deepEqual(await new Proxy(kms, {}).derive("p"), key);
    await kms.createKey("runtime", "xaes-256-gcm");
    const options = { associatedData: undefined };
    const ciphertext = await kms.encrypt("runtime", "text", options);
    for (const given of [options, {}])
      assert.equal(`${await kms.decrypt("runtime", ciphertext, given)}`, "text");
  });
  assert.deepEqual(warnings.match(/\w+(?= is undefined)/g), ["associatedData"]);
});

test("a missing user id never selects the shared key", async () => {
  const kms = new Client({ timeoutMs });
  const { verifyStatement } = await import("novakms/statement");
  for (const user of [undefined, null, ""]) {
    for (const call of ["encrypt", "decrypt", "sign", "computeMac"])
      await assert.rejects(kms[call]("runtime", Buffer.alloc(32), { user }), /user: must/);
    await assert.rejects(kms.getPublicKey("runtime", { user }), /user: must/);
    assert.throws(() => verifyStatement("{}", { name: "runtime", appId: 7, user }), /user: must/);
  }
});

test("an integer is associated data, and a promise is named", async () => {
  const kms = new Client({ timeoutMs });
  await kms.createKey("runtime", "xaes-256-gcm");
  const promise = kms.encrypt("runtime", "text", { associatedData: 42 });
  for (const associatedData of ["42", 42n])
    assert.equal(`${await kms.decrypt("runtime", await promise, { associatedData })}`, "text");
  await assert.rejects(kms.encrypt("runtime", "", { associatedData: 2 ** 53 }), /associatedData/);
  await assert.rejects(kms.decrypt("runtime", promise), /ciphertext: is a promise/);
  await assert.rejects(kms.encrypt("runtime", "", { user: promise }), /user: is a promise/);
  assert.throws(() => new KmsSigner(promise), /signer: is a promise/);
});
