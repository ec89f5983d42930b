// SPDX-License-Identifier: Apache-2.0
// The TypeScript SDK's client of tools/bench/sdks.
import { createInterface } from "node:readline";
import { Redis } from "ioredis";
import { Client } from "novakms";

const kms = new Client();
const redis = new Redis(Number(process.env.PORT), "127.0.0.1");
const [value, digest] = [Buffer.alloc(128), Buffer.alloc(32, 1)];
const calls = {
  put: () => kms.put("k", value),
  "redis put": () => redis.set("k", value),
  get: () => kms.get("k"),
  "redis get": () => redis.getBuffer("k"),
  encrypt: () => kms.encrypt("cipher", value),
  sign: () => kms.sign("wallet", digest),
};
const now = () => performance.now() / 1000;

async function repeat(call, until, latencies) {
  do {
    const began = now();
    await call();
    latencies.push(now() - began);
  } while (now() < until);
}

for await (const line of createInterface({ input: process.stdin })) {
  const turn = JSON.parse(line);
  const [cpu, began, latencies] = [process.cpuUsage(), now(), []];
  const caller = () => repeat(calls[turn.call], began + turn.seconds, latencies);
  await Promise.all(Array.from({ length: turn.callers }, caller));
  const [{ user, system }, seconds] = [process.cpuUsage(cpu), now() - began];
  const median = Float64Array.from(latencies).sort()[latencies.length >> 1];
  console.log(JSON.stringify([latencies.length, seconds, (user + system) / 1e6, median]));
}
redis.disconnect();
