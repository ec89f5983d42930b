// SPDX-License-Identifier: Apache-2.0
// What only the TypeScript SDK has, against the agent at $NOVAKMS_SOCKET. The client is never closed:
// the process must end all the same.
import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { chmodSync, mkdtempSync, symlinkSync } from "node:fs";
import { test } from "node:test";
import { Client } from "novakms";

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
