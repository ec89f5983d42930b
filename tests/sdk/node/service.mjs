// SPDX-License-Identifier: Apache-2.0
// The Express service of tests/integration/sdk_services.py.
import { once } from "node:events";
import express from "express";
import { Client, ConditionFailedError } from "novakms";

const kms = new Client({ kdf: "nova-v2", durability: "quorum", timeoutMs: 300000 });
await kms.createKey("receipts", "ed25519");
await kms.createKey("orders", "xaes-256-gcm");

function readCounter(key, signal) {
  return kms.getLatest(key, { signal }).catch((error) => {
    if (error.code !== "NOT_FOUND") throw error;
  });
}

async function increment(key, read, signal) {
  const count = Number(read?.value ?? 0);
  try {
    await kms.putIf(key, `${count + 1}`, read?.version ?? "absent", { signal });
  } catch (error) {
    if (error.maybeExecuted) return null;
    if (!(error instanceof ConditionFailedError)) throw error;
  }
  return count;
}

async function pay({ query, body }, response) {
  const disconnect = new AbortController();
  const { signal } = disconnect;
  response.on("close", () => disconnect.abort());
  const send = (line) => response.write(`${JSON.stringify(line)}\n`);
  try {
    const options = { ttlMs: 3600000, keepAlive: true, signal };
    const result = await kms.withLock(`locks/${query.account}`, options, async (lock) => {
      const read = await readCounter(`counts/${query.account}`, signal);
      const { signature } = await kms.sign("receipts", body, { signal });
      const ciphertext = await kms.encrypt("orders", body, { signal });
      const count = await increment(`counts/${query.account}`, read, signal);
      send({ token: String(lock.token), count });
      if (query.hold === "1") {
        await kms.sign("receipts", body, { signal }); // For the disconnect to cancel.
        await once(lock.lost, "abort", { signal });
      }
      return { signature: signature.toString("hex"), ciphertext: ciphertext.toString("hex") };
    });
    send(result);
  } catch (error) {
    send({ error: error.message, retryable: error.retryable ?? false });
  }
  response.end();
}

const app = express().post("/pay", express.raw(), pay);
const server = app.listen(0, "127.0.0.1", () => console.log(String(server.address().port)));
