// SPDX-License-Identifier: Apache-2.0
// A driver's side of the conversation that tests/integration/sdk_drivers.py describes.
import { createInterface } from "node:readline";

export async function serve(obey) {
  for await (const line of createInterface({ input: process.stdin })) {
    console.log(JSON.stringify(await obey(JSON.parse(line))));
  }
}
