// SPDX-License-Identifier: Apache-2.0
// The TypeScript SDK's client of tools/bench/sdks.
import { Redis } from "ioredis";
import { Client } from "novakms";
import { serve } from "./measure.mjs";

const kms = new Client();
const redis = new Redis(Number(process.env.PORT), "127.0.0.1");
const [value, digest] = [Buffer.alloc(128), Buffer.alloc(32, 1)];
await serve({
  put: () => kms.put("k", value),
  "redis put": () => redis.set("k", value),
  get: () => kms.get("k"),
  "redis get": () => redis.getBuffer("k"),
  encrypt: () => kms.encrypt("cipher", value),
  sign: () => kms.sign("wallet", digest),
});
redis.disconnect();
