// SPDX-License-Identifier: Apache-2.0
// A client's side of the turns that tools/bench/sdks describes.
import { createInterface } from "node:readline";

const now = () => performance.now() / 1000;

async function repeat(call, until, latencies) {
  do {
    const began = now();
    await call();
    latencies.push(now() - began);
  } while (now() < until);
}

export async function serve(calls) {
  for await (const line of createInterface({ input: process.stdin })) {
    const turn = JSON.parse(line);
    const [cpu, began, latencies] = [process.cpuUsage(), now(), []];
    const caller = () => repeat(calls[turn.call], began + turn.seconds, latencies);
    await Promise.all(Array.from({ length: turn.callers }, caller));
    const [{ user, system }, seconds] = [process.cpuUsage(cpu), now() - began];
    const median = Float64Array.from(latencies).sort()[latencies.length >> 1];
    console.log(JSON.stringify([latencies.length, seconds, (user + system) / 1e6, median]));
  }
}
