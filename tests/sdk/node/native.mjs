// SPDX-License-Identifier: Apache-2.0
// What only the TypeScript SDK has, against the agent at $NOVAKMS_SOCKET. The client is never closed:
// the process must end all the same.
import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { chmodSync, mkdtempSync, symlinkSync } from "node:fs";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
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

test("every method refuses options that it does not know", async () => {
  const lock = await kms.acquire("node/options-lock", { ttlMs: 3_600_000 });
  const key = "node/options";
  const calls = {
    constructor: async (o) => new Client(o),
    derive: (o) => kms.derive(key, o),
    deriveKey: (o) => kms.deriveKey(key, o),
    put: (o) => kms.put(key, "v", o),
    get: (o) => kms.get(key, o),
    read: (o) => kms.read(key, o),
    delete: (o) => kms.delete(key, o),
    getLatest: (o) => kms.getLatest(key, o),
    putIf: (o) => kms.putIf(key, "v", "none", o),
    deleteIf: (o) => kms.deleteIf(key, "none", o),
    update: (o) => kms.update(key, () => "v", o),
    acquire: (o) => kms.acquire(key, o),
    tryAcquire: (o) => kms.tryAcquire(key, o),
    withLock: (o) => kms.withLock(key, o, () => {}),
    list: (o) => kms.list(key, o).next(),
    batchDerive: (o) => kms.batchDerive([{ path: key }], o),
    batchGet: (o) => kms.batchGet([key], o),
    batchPut: (o) => kms.batchPut([{ key, value: "v" }], o),
    usage: (o) => kms.usage(o),
    jwks: (o) => kms.jwks(key, o),
    whoami: (o) => kms.whoami(o),
  };
  const untested = Object.getOwnPropertyNames(Client.prototype).filter((name) => !calls[name]);
  assert.deepEqual(untested, ["close", "durabilityOf", "lease"]);
  const invalid = (message) => ({ code: "INVALID_ARGUMENT", message });
  for (const call of [...Object.values(calls), (o) => lock.renew(o), (o) => lock.release(o)]) {
    await assert.rejects(call({ ttl: 60 }), invalid(/unknown option "ttl"/));
    for (const wrong of [60, "quorum", null, [], new Map()])
      await assert.rejects(call(wrong), invalid(/must be an object/));
  }
  await assert.rejects(kms.batchDerive([{ path: key, contex: "a" }]), invalid(/"contex"/));
  await assert.rejects(kms.batchPut([{ key, value: "v", ttl: 60 }]), invalid(/"ttl"/));
  await assert.rejects(kms.putIf(key, "v", "none", { onlyNew: true }), invalid(/"onlyNew"/));
  await assert.rejects(kms.put(key, "v", { signal: new AbortController() }), invalid(/signal/));
  await assert.rejects(kms.getLatest(key), { code: "NOT_FOUND" });
  await lock.release({ ttl: undefined });
});

test("a client's defaults apply unless a call names its own", async () => {
  // A node without peers refuses "one-peer", which shows the durability that was sent.
  const own = new Client({ timeoutMs: 120_000, kdf: "nova-v2", durability: "one-peer" });
  const [v1, v2] = [await kms.derive("p"), await kms.derive("p", { kdf: "nova-v2" })];
  assert.deepEqual([await own.derive("p", { kdf: "nova-v1" }), await own.derive("p")], [v1, v2]);
  assert.deepEqual(await own.batchDerive([{ path: "p", kdf: "nova-v1" }, { path: "p" }]), [v1, v2]);
  for (const write of [
    (client, o) => client.put("node/defaults", "v", o),
    (client, o) => client.delete("node/defaults", o),
    (client, o) => client.batchPut([{ key: "node/defaults", value: "v" }], o),
  ]) {
    await assert.rejects(write(own), { code: "FAILED_PRECONDITION" });
    await write(own, { durability: "local" });
    await write(kms);
  }
  for (const wrong of [{ kdf: "v2" }, { durability: "all" }])
    assert.throws(() => new Client(wrong), { code: "INVALID_ARGUMENT" });
});

test("an inherited option is not left out", async () => {
  const key = await kms.derive("p", Object.create({ context: "north" }));
  assert.deepEqual(key, await kms.derive("p", { context: "north" }));
});

test("bytes and options may come from another vm context", async () => {
  const foreign = (data) => runInNewContext("Uint8Array.of(0, ...data).subarray(1)", { data });
  const key = Buffer.from("node/foreign");
  const options = runInNewContext("({ ttlMs: 3600000 })");
  const { version } = await kms.putIf(foreign(key), foreign([1, 2]), "absent", options);
  assert.deepEqual(await kms.get(key), Buffer.of(1, 2));
  assert.ok(await kms.deleteIf(key, { ...version, writer: foreign(version.writer) }));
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

test("a client without a file has no current version", async () => {
  await assert.rejects(kms.wallet("users", 42), /connect/);
  await assert.rejects(kms.signer("users"), /version: must be/);
});

test("an inherited expectedPublicKey is checked", async () => {
  await kms.createKey("inherited", "ed25519");
  const options = Object.create({ version: 1, expectedPublicKey: new Uint8Array(32) });
  await assert.rejects(kms.signer("inherited", 1, options), /expected public key/);
  await assert.rejects(kms.signer("inherited", options), /expected public key/);
});
