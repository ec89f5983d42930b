// SPDX-License-Identifier: Apache-2.0
// Drives the TypeScript SDK.
import { create, fromJson, toJson } from "@bufbuild/protobuf";
import { status } from "@grpc/grpc-js";
import { Client, KmsError } from "novakms";
import { KmsService } from "novakms/v1/kms_pb";
import { serve } from "./lines.mjs";

const kms = new Client();
const spec = (r) => ({ ...r, length: r.length || undefined, kdf: ["nova-v1", "nova-v2"][r.kdf] });
const item = (r) => ({ ...r, ttlMs: Number(r.ttlMs) || undefined });
const expiring = (r) => ({ ...r, expiresUnixMs: BigInt(r.expires?.getTime() ?? 0) });
const failure = (error) => ({ ...error, code: status[error.code], message: error.message });
const items = (results, name) => ({
  items: results.map((r) => (r instanceof KmsError ? { status: failure(r) } : { [name]: r })),
});

const calls = {
  Derive: async (r, o) => ({ key: await kms.derive(r.path, { ...spec(r), ...o }) }),
  Put: (r, o) => kms.put(r.key, r.value, { ...item(r), ...o }),
  Get: async (r, o) => expiring(await kms.read(r.key, { ...r, ...o })),
  Delete: async (r, o) => ({ existed: await kms.delete(r.key, o) }),
  BatchDerive: async (r, o) => items(await kms.batchDerive(r.items.map(spec), o), "key"),
  BatchGet: async (r, o) => items(await kms.batchGet(r.keys, o), "value"),
  BatchPut: async (r, o) => items(await kms.batchPut(r.entries.map(item), o), "stamp"),
  async List(r, o) {
    const entries = [];
    for await (const entry of kms.list(r.prefix, o)) {
      entries.push({ ...expiring(entry), valueBytes: BigInt(entry.size) });
    }
    return { entries };
  },
  async WhoAmI(_, o) {
    const me = await kms.whoami(o);
    return { ...me, wallet: Buffer.from(me.wallet.slice(2), "hex") };
  },
};

let controller;
process.on("SIGUSR2", () => controller.abort());

await serve(async ({ method, request, timeoutMs }) => {
  const { input, output } = KmsService.methods.find(({ name }) => name === method);
  const r = fromJson(input, request);
  const durability = ["local", "one-peer", "quorum"][r.durability];
  controller = new AbortController();
  try {
    const fields = await calls[method](r, { durability, timeoutMs, signal: controller.signal });
    return { response: toJson(output, create(output, fields)) };
  } catch (error) {
    if (error instanceof KmsError) return failure(error);
    throw error;
  }
});
