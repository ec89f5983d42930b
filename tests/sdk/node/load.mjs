// SPDX-License-Identifier: Apache-2.0
// Runs rows of the load table, as tools/stress/sdk-load describes.
import { createInterface } from "node:readline";
import { Client } from "novakms";

const kms = new Client({ timeoutMs: 300000 });

async function roundTrip(size, index) {
  const plaintext = Buffer.alloc(size, `${index},`);
  const result = await kms.decrypt("load", await kms.encrypt("load", plaintext));
  return result.equals(plaintext) ? "ok" : "another call's response";
}

async function call({ method, size, cancels }, data, index) {
  const signal = cancels && index % 2 ? AbortSignal.timeout(index % 50) : undefined;
  try {
    if (method === "round_trip") return await roundTrip(size, index);
    const result = await (method === "get"
      ? kms.get(String(size), { signal })
      : kms.encrypt("load", data, { signal }));
    return result.length < size ? "too short" : "ok";
  } catch (error) {
    return signal?.aborted ? "ok" : error.message;
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const row = JSON.parse(line);
  const data = Buffer.alloc(row.size);
  let doneCount = 0;
  const calls = Array.from({ length: row.calls }, async (_, index) => {
    const outcome = await call(row, data, index);
    if (++doneCount === row.kills_after) process.kill(row.agent_pid, "SIGKILL");
    return outcome;
  });
  const counts = {};
  for (const outcome of await Promise.all(calls)) counts[outcome] = (counts[outcome] ?? 0) + 1;
  console.log(JSON.stringify(counts));
}
