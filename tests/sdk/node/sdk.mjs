// SPDX-License-Identifier: Apache-2.0
// Drives the TypeScript SDK.
import { create, fromJson, toJson } from "@bufbuild/protobuf";
import { status } from "@grpc/grpc-js";
import {
  Client,
  ConditionFailedError,
  KeyChangedError,
  KmsError,
  LockLostError,
  thumbprint,
} from "novakms";
import { StampSchema } from "novakms/v1/frame_pb";
import { KmsService } from "novakms/v1/kms_pb";
import { keyOrders } from "./keys.mjs";
import { serve } from "./lines.mjs";

const kms = new Client();
const keys = keyOrders(kms);
const keyOptions = ({ context, length, kdf, generation }) => ({
  context,
  generation: generation || undefined,
  length: length || undefined,
  kdf: ["nova-v1", "nova-v2"][kdf],
});
const spec = (r) => ({ path: r.path, ...keyOptions(r) });
const ttl = (r) => ({ ttlMs: Number(r.ttlMs) || undefined });
const item = (r) => ({ key: r.key, value: r.value, ...ttl(r) });
const expiring = (r) => ({ ...r, expiresUnixMs: BigInt(r.expires?.getTime() ?? 0) });
const failure = (error) => ({ ...error, code: status[error.code], message: error.message });
const condition = (r) => [undefined, "absent", r.version, "none"][r.condition];
const failedItem = (e) => ({
  status: failure(e),
  stamp: e.maybeExecuted ? { hlc: 1n } : undefined,
});
const items = (results, name) => ({
  items: results.map((r) => (r instanceof KmsError ? failedItem(r) : { [name]: r })),
});

const calls = {
  async Derive(r, o) {
    const options = { ...keyOptions(r), ...o };
    return r.generation
      ? kms.deriveKey(r.path, options)
      : { key: await kms.derive(r.path, options) };
  },
  Put: (r, o) => kms.put(r.key, r.value, { ...ttl(r), onlyNew: r.onlyNew, ...o }),
  Get: async (r, o) => expiring(await kms.read(r.key, { provenAbsence: r.provenAbsence, ...o })),
  Delete: async (r, o) => ({ existed: await kms.delete(r.key, o) }),
  GetLatest: async (r, o) => expiring(await kms.getLatest(r.key, o)),
  PutIf: async (r, o) =>
    expiring(await kms.putIf(r.key, r.value, condition(r), { ...ttl(r), orSame: r.orSame, ...o })),
  DeleteIf: async (r, o) => ({ existed: await kms.deleteIf(r.key, condition(r), o) }),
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
  GetUsage: async (_, o) =>
    Object.fromEntries(Object.entries(await kms.usage(o)).map(([name, n]) => [name, BigInt(n)])),
  async WhoAmI(_, o) {
    const me = await kms.whoami(o);
    return { ...me, wallet: Buffer.from(me.wallet.slice(2), "hex") };
  },
};

let lock;
const lease = () =>
  lock ? { token: `${lock.token}`, remainingMs: Math.floor(lock.remainingMs) } : { busy: true };
const keep = (acquired) => {
  lock = acquired;
  return lease();
};
const compound = {
  async Increment(key, o) {
    let count = 0;
    const increment = async (current) => {
      count++;
      return `${Number(current ?? 0) + 1}`;
    };
    return { value: `${(await kms.update(key, increment, o)).value}`, calls: count };
  },
  async Increments(key, { count, ...o }) {
    const all = await Promise.all(Array.from({ length: count }, () => compound.Increment(key, o)));
    return { values: all.map((r) => r.value), calls: all.reduce((sum, r) => sum + r.calls, 0) };
  },
  async Hold(key, o) {
    await new Promise((onLost, fail) =>
      kms.acquire(key, { ...o, keepAlive: true, onLost }).then(keep, fail),
    );
    return lock.lost.reason instanceof LockLostError && lease();
  },
  Jwks: async (_, { name, ...o }) => ({
    jwks: await kms.jwks(name, o),
    kid: (await kms.signer(name, 0, o)).kid,
  }),
  Thumbprints: async (_, { name, ...o }) => ({
    jwks: await kms.jwks(name, { ...o, kid: "thumbprint" }),
    kid: thumbprint((await kms.signer(name, { ...o, version: 0 })).publicKey),
  }),
  Acquire: (key, o) => kms.acquire(key, o).then(keep),
  TryAcquire: (key, o) => kms.tryAcquire(key, o).then(keep),
  Renew: (_, o) => lock.renew(o).then(lease),
  Release: (_, o) => lock.release(o).then(lease),
  Lease: lease,
  BecomeUser(_, { uid }) {
    try {
      process.setuid(uid);
    } catch (error) {
      // Node disables setuid if its libuv may use io_uring, as on Debian 13.
      if (error.code === "ERR_INVALID_STATE") return { disabled: error.message };
      throw error;
    }
    return { uid };
  },
};

async function single(method, request, options) {
  const { input, output } = KmsService.methods.find(({ name }) => name === method);
  const r = fromJson(input, request);
  const durability = ["local", "one-peer", "quorum"][r.durability];
  const fields = await calls[method](r, { durability, ...options });
  return { response: toJson(output, create(output, fields)) };
}

let controller;
process.on("SIGUSR2", () => controller.abort());

await serve(async ({ method, request, key, skewMs, ...rest }) => {
  controller = new AbortController();
  const options = { ...rest, maxClockSkewMs: skewMs, signal: controller.signal };
  try {
    if (keys[method]) return await keys[method](request, options);
    return await (compound[method]?.(key, options) ?? single(method, request, options));
  } catch (error) {
    if (!(error instanceof KmsError)) throw error;
    return {
      ...failure(error),
      conditionFailed: error instanceof ConditionFailedError,
      lockLost: error instanceof LockLostError,
      keyChanged: error instanceof KeyChangedError,
      version: error.version && toJson(StampSchema, create(StampSchema, error.version)),
    };
  }
});
