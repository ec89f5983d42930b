// SPDX-License-Identifier: Apache-2.0
// What only the TypeScript SDK has, against the agent at $NOVAKMS_SOCKET. The client is never closed:
// the process must end all the same.
import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { chmodSync, mkdtempSync, symlinkSync } from "node:fs";
import { test } from "node:test";
import { Client, KmsError, LockLostError } from "novakms";

const kms = new Client({ timeoutMs: 120_000 });

test("a burst of first calls get their own answers", async () => {
  const paths = Array.from({ length: 256 }, (_, n) => `path/${n}`);
  const keys = await Promise.all(paths.map((path) => kms.derive(path)));
  assert.deepEqual(keys, await kms.batchDerive(paths.map((path) => ({ path }))));
  assert.equal(keys[0].buffer.byteLength, 32);
});

test("arguments that would mean something else are refused", async () => {
  const refused = { name: "KmsError", code: "INVALID_ARGUMENT" };
  for (const wrong of [
    { ttlMs: 0 },
    { ttlMs: Number.NaN },
    { durability: "toString" },
    { timeoutMs: "1s" },
  ]) {
    await assert.rejects(kms.put("k", "v", wrong), refused);
  }
  for (const wrong of [{ length: 0 }, { length: 1.5 }, { length: -1 }, { kdf: "v2" }, "context"]) {
    await assert.rejects(kms.derive("p", wrong), refused);
  }
  await assert.rejects(kms.derive("\ud800"), refused);
  await assert.rejects(kms.put("k", 5), refused);
});

test("a signal is let go after a call, and one that has fired keeps a write from being sent", async () => {
  const controller = new AbortController();
  await kms.put("🔑", "first", { signal: controller.signal });
  assert.equal(getEventListeners(controller.signal, "abort").length, 0);
  controller.abort();
  await assert.rejects(kms.put("🔑", "second", { signal: controller.signal }), {
    code: "CANCELLED",
    maybeExecuted: false,
  });
  assert.equal(String(await kms.get(Buffer.from("🔑"))), "first");
});

test("a version shares no memory with its value", async () => {
  const stored = await kms.putIf("node/once", "secret", "absent");
  const latest = await kms.getLatest("node/once");
  assert.deepEqual(latest, stored);
  assert.equal(latest.version.writer.buffer.byteLength, 16);
  await assert.rejects(kms.deleteIf("node/once", { ...latest.version, hlc: 1 }), {
    code: "INVALID_ARGUMENT",
  });
});

test("an updater that fails is not run again", async () => {
  const seen = [];
  const updater = (current) => {
    seen.push(current);
    throw new KmsError("UNAVAILABLE", "from a nested call");
  };
  await assert.rejects(kms.update("node/never", updater), /nested/);
  assert.deepEqual(seen, [undefined]);
  await assert.rejects(
    kms.update("node/never", () => {}),
    { code: "INVALID_ARGUMENT" },
  );
  await assert.rejects(kms.getLatest("node/never"), { code: "NOT_FOUND" });
});

test("withLock releases its lock", async () => {
  const locked = (body) => kms.withLock("node/lock", { ttlMs: 3_600_000 }, body);
  const lose = () => kms.deleteIf("node/lock", "none");
  const fail = () => Promise.reject(new RangeError());
  const renewals = await locked((lock) => Promise.all([lock.renew(), lock.renew(), lock.renew()]));
  assert.equal(renewals.length, 3);
  await assert.rejects(locked(fail), RangeError);
  await assert.rejects(kms.getLatest("node/lock"), { code: "NOT_FOUND" });
  await assert.rejects(locked(lose), LockLostError);
  await assert.rejects(
    locked(() => lose().then(fail)),
    RangeError,
  );
});

test("a socket that others could replace is refused", async () => {
  const folder = mkdtempSync("socket-");
  symlinkSync(process.env.NOVAKMS_SOCKET, `${folder}/link`);
  const other = new Client({ socket: `${folder}/link` });
  await assert.rejects(other.whoami(), /symbolic link/);
  chmodSync(folder, 0o777);
  await assert.rejects(other.whoami(), /changed by other users/);
  other.close();
  await assert.rejects(other.whoami(), { code: "CANCELLED" });
});
