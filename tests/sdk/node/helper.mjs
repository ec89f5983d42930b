// SPDX-License-Identifier: Apache-2.0
// Runs the test helper as tests/sdk/python/helper.py describes.
import { once } from "node:events";
import { withKms } from "novakms-testing";

await withKms(async (kms, { socket, devDir, log }) => {
  const key = (await kms.derive("k", { timeoutMs: 120_000 })).toString("hex");
  console.log(JSON.stringify({ socket, devDir, key, log: log() }));
  await once(process.stdin, "data");
  process.stdin.destroy();
}, JSON.parse(process.env.OPTIONS));
