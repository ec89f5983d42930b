// SPDX-License-Identifier: Apache-2.0
// Drives grpc-js with the client that it generates from proto/. Arguments: the node's address, proto/.
import { readFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { credentials, loadPackageDefinition } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { serve } from "./lines.mjs";

const [address, protos] = process.argv.slice(2);
const options = { includeDirs: [protos], keepCase: true, longs: String, bytes: String };
const { KmsService } = loadPackageDefinition(loadSync("novakms/v1/kms.proto", options)).novakms.v1;
const count = { calls: 0, failures: [] };
let current;

async function call({ method, request, timeoutMs }) {
  const { stub, pending } = current;
  const answer = new Promise((done) => {
    stub[method](request, { deadline: Date.now() + timeoutMs }, (error, response) =>
      done(error ? { code: error.code, message: error.details } : { response }),
    );
  });
  pending.add(answer);
  return answer.finally(() => pending.delete(answer));
}

async function load(timeoutMs) {
  for (;;) {
    const { code, message } = await call({
      method: "Put",
      request: { key: Buffer.from("load") },
      timeoutMs,
    });
    count.calls++;
    if (code) count.failures.push(message);
    await setTimeout(10);
  }
}

const orders = {
  async Identity({ dir }) {
    const files = ["server.crt", "client.key", "client.crt"].map((name) =>
      readFileSync(`${dir}/${name}`),
    );
    const old = current;
    current = {
      stub: new KmsService(address, credentials.createSsl(...files)),
      pending: new Set(),
    };
    await Promise.all(old?.pending ?? []);
    old?.stub.close();
    return {};
  },
  Load({ timeoutMs }) {
    for (let i = 0; i < 4; i++) load(timeoutMs);
    return {};
  },
  Count: () => count,
};

await serve((order) => (orders[order.method] ?? call)(order));
process.exit();
