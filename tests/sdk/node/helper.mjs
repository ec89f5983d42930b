// SPDX-License-Identifier: Apache-2.0
// Runs the test helper as tests/sdk/python/helper.py describes.
import { once } from "node:events";
import { withKms } from "novakms-testing";

const options = JSON.parse(process.env.OPTIONS);
await withKms(async (kms, { socket, devDir, log }) => {
  let key = (await kms.derive("k", { timeoutMs: 120_000 })).toString("hex");
  if (options.app) key += (await kms.wallet("users", 42, { timeoutMs: 120_000 })).address;
  console.log(JSON.stringify({ socket, devDir, key, log: log() }));
  await once(process.stdin, "data");
  process.stdin.destroy();
}, options);
