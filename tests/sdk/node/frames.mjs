// SPDX-License-Identifier: Apache-2.0
// How the SDK multiplexes calls: against mock agents, the agent at $NOVAKMS_SOCKET, and an agent of
// the node in ./kms that the test kills.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { on, once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer as createHttp2Server } from "node:http2";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { Client, ConditionFailedError } from "novakms";
import { FrameHeaderSchema } from "novakms/v1/frame_pb";
import { GetPublicKeyResponseSchema, KeyType } from "novakms/v1/keys_pb";

const timeoutMs = 120_000;
const SETTINGS = Buffer.from("000000040000000000", "hex"); // HTTP/2's first frame.
const failure = (call) => call.then(assert.fail, (error) => error);
const verdict = ({ code, retryable, maybeExecuted }) =>
  `${code}${retryable ? " retryable" : ""}${maybeExecuted ? " maybeExecuted" : ""}`;

function frame(kind, value, payload = Buffer.alloc(0)) {
  const header = toBinary(
    FrameHeaderSchema,
    create(FrameHeaderSchema, { kind: { case: kind, value } }),
  );
  const prefix = Buffer.alloc(6);
  prefix.writeUInt32BE(2 + header.length + payload.length);
  prefix.writeUInt16BE(header.length, 4);
  return Buffer.concat([prefix, header, payload]);
}

/** A response whose first field is this text. For a Get, it is the value. */
const response = ({ callId }, text = "") =>
  frame(
    "response",
    { callId },
    Buffer.from(text && `\n${String.fromCharCode(text.length)}${text}`),
  );

/** The agent's side of a connection. */
class Peer {
  input = Buffer.alloc(0);

  constructor(socket) {
    this.socket = socket.on("error", () => {});
  }

  /** Returns the fields of the next frame, which must be of this kind. */
  async read(wanted = "request") {
    while (this.input.length < 4 || this.input.length < 4 + this.input.readUInt32BE()) {
      const data = this.socket.read();
      if (data) this.input = Buffer.concat([this.input, data]);
      else await once(this.socket, "readable");
    }
    const { kind } = fromBinary(
      FrameHeaderSchema,
      this.input.subarray(6, 6 + this.input.readUInt16BE(4)),
    );
    this.input = this.input.subarray(4 + this.input.readUInt32BE());
    assert.equal(kind.case, wanted);
    return kind.value;
  }

  async readMany(count) {
    const requests = [];
    while (requests.length < count) requests.push(await this.read());
    return requests;
  }
}

/** The body gets a client, a function that accepts its next connection, and a temporary folder. */
function check(name, body) {
  test(name, { timeout: timeoutMs }, async () => {
    const folder = mkdtempSync(`${tmpdir()}/nova-`);
    const path = `${folder}/socket`;
    const server = createServer((socket) => socket.unref());
    const connections = on(server, "connection");
    await once(server.listen(path), "listening");
    const kms = new Client({ socket: path, timeoutMs });
    async function accept(greeting = frame("ping", { ack: true })) {
      const peer = new Peer((await connections.next()).value[0]);
      if (!greeting) return peer;
      await peer.read("ping");
      peer.socket.write(greeting);
      return peer;
    }
    try {
      await body(kms, accept, folder);
    } finally {
      kms.close();
      server.close();
      rmSync(folder, { recursive: true, force: true });
    }
  });
}

check("responses may come in any order, and in pieces", async (kms, accept) => {
  const values = Promise.all(["a", "b", "c"].map((key) => kms.get(key)));
  const peer = await accept();
  const requests = await peer.readMany(3);
  const responses = requests.map((request, n) => response(request, `value ${n}`)).reverse();
  for (const byte of Buffer.concat([frame("ping", { token: 7n }), ...responses])) {
    peer.socket.write(Buffer.of(byte));
    await setImmediate();
  }
  assert.deepEqual((await values).map(String), ["value 0", "value 1", "value 2"]);
  assert.equal((await peer.read("ping")).token, 7n);
});

check("a stalled connection closes with its last call", async (kms, accept) => {
  const controller = new AbortController();
  const put = failure(kms.put("k", Buffer.alloc(3 << 20), { signal: controller.signal }));
  const peer = await accept();
  await once(peer.socket, "readable");
  controller.abort();
  await put;
  await setImmediate();
  const next = kms.get("k");
  const other = await accept();
  other.socket.write(response(await other.read(), "v"));
  assert.equal(String(await next), "v");
});

check("a cancellation or a deadline ends only its own call", async (kms, accept) => {
  const controller = new AbortController();
  const other = kms.get("k");
  const cancelled = failure(kms.put("k", "v", { signal: controller.signal }));
  const peer = await accept();
  const [kept, dropped] = await peer.readMany(2);
  controller.abort();
  assert.equal(verdict(await cancelled), "CANCELLED maybeExecuted");
  assert.equal((await peer.read("cancel")).callId, dropped.callId);
  for (const ms of [20, 40]) {
    const error = await failure(kms.get("k", { timeoutMs: ms }));
    assert.equal(verdict(error), "DEADLINE_EXCEEDED retryable");
  }
  peer.socket.write(Buffer.concat([response(dropped, "late"), response(kept, "kept")]));
  assert.equal(`${await other}`, "kept");
});

for (const [name, count, size] of [
  ["calls beyond the agent's limit", 256, 0],
  ["calls behind a full socket", 3, 1 << 20],
]) {
  check(`${name} wait, and can end as not sent`, async (kms, accept) => {
    const controller = new AbortController();
    const put = () => failure(kms.put("k", Buffer.alloc(size), { signal: controller.signal }));
    const errors = Array.from({ length: count }, put);
    await (await accept()).readMany(size ? 1 : 255);
    const late = await failure(kms.put("k", "v", { timeoutMs: 20 }));
    assert.equal(verdict(late), "DEADLINE_EXCEEDED retryable");
    controller.abort();
    assert.equal(verdict(await errors[0]), "CANCELLED maybeExecuted");
    assert.equal(verdict(await errors.at(-1)), "CANCELLED");
  });
}

check("a goaway moves the calls that it excludes to a new connection", async (kms, accept) => {
  const writes = [kms.put("a", "v"), kms.put("b", "v")];
  const old = await accept();
  const [covered, excluded] = await old.readMany(2);
  old.socket.write(frame("goaway", { lastCallId: covered.callId }));
  old.socket.write(frame("response", { callId: excluded.callId, status: 14 }));
  const next = await accept();
  next.socket.write(response(await next.read()));
  await writes[1];
  old.socket.write(response(covered));
  await writes[0];
  await once(old.socket.resume(), "end");
});

check("a write that finds its agent gone is sent to the next", async (kms, accept) => {
  const first = kms.get("k");
  const old = await accept();
  old.socket.write(response(await old.read()));
  await first;
  old.socket.destroy(); // The client's event loop has not seen that yet.
  const write = kms.put("k", "v");
  const next = await accept();
  next.socket.write(response(await next.read()));
  await write;
});

check("after a crash only safe calls are sent again, twice at most", async (kms, accept) => {
  const calls = [
    kms.rotateKey("k"),
    kms.get("k"),
    kms.disableKey("k", 1),
    kms.rotateKey("k", { fromVersion: 1 }),
  ];
  const errors = Promise.all(calls.map(failure));
  const arrivals = [];
  for (const count of [4, 3, 2]) {
    const peer = await accept();
    const requests = await peer.readMany(count);
    arrivals.push(requests.map(({ method }) => method.split("/")[1]).join(" "));
    peer.socket.end(count === 3 ? frame("response", { callId: 3n, status: 9 }) : "");
  }
  assert.deepEqual(arrivals, [
    "RotateKey Get DisableKey RotateKey",
    "Get DisableKey RotateKey",
    "Get DisableKey",
  ]);
  assert.deepEqual((await errors).map(verdict), [
    "UNKNOWN maybeExecuted",
    "UNAVAILABLE retryable",
    "UNKNOWN maybeExecuted",
    "FAILED_PRECONDITION maybeExecuted",
  ]);
  assert.ok((await errors)[3] instanceof ConditionFailedError);
});

check("close lets earlier calls complete", async (kms, accept) => {
  const sent = kms.get("a");
  const peer = await accept();
  const request = await peer.read();
  const queued = Promise.all([kms.put("b", Buffer.alloc(1 << 17)), kms.get("c")]);
  kms.close();
  assert.equal(verdict(await failure(kms.put("k", "v"))), "CANCELLED");
  const [put, get] = await peer.readMany(2);
  peer.socket.write(Buffer.concat([response(request, "a"), response(put), response(get, "c")]));
  assert.deepEqual([`${await sent}`, `${(await queued)[1]}`], ["a", "c"]);
  await once(peer.socket.resume(), "end");
});

check("a late ping is repeated", async (kms, accept) => {
  const value = kms.get("k");
  await new Promise(process.nextTick); // The client has connected, and pings in a later phase.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  await accept(SETTINGS);
  const peer = await accept();
  peer.socket.write(response(await peer.read(), "v"));
  assert.equal(`${await value}`, "v");
});

check("after three late pings, gRPC is used only for a while", async (kms, accept) => {
  const { uptime } = process;
  let seconds = uptime();
  process.uptime = () => {
    seconds += 0.01; // Every ping is late.
    return seconds;
  };
  try {
    const identity = kms.whoami();
    for (let attempt = 0; attempt < 3; attempt++) await accept(SETTINGS);
    const { socket } = await accept(null);
    const agent = connect(process.env.NOVAKMS_SOCKET).unref();
    socket.pipe(agent.on("error", () => {})).pipe(socket);
    await identity;
    await kms.whoami();
    seconds += 1;
    const value = kms.get("node/absent");
    const peer = await Promise.race([accept(), value]);
    peer.socket.write(response(await peer.read(), "v"));
    assert.equal(`${await value}`, "v");
  } finally {
    process.uptime = uptime;
  }
});

check(
  "with gRPC too, calls beyond the limit wait, and safe calls are sent again",
  async (_, __, folder) => {
    // An old agent that exits when it has 255 calls. The real agent takes its place.
    const old = createHttp2Server().on("sessionError", () => {});
    const sockets = [];
    let count = 0;
    old.on("stream", (stream) => {
      stream.on("error", () => {});
      if (++count === 255) for (const socket of sockets) socket.destroy();
    });
    const server = createServer((socket) => {
      sockets.push(socket.on("error", () => {}));
      socket.once("readable", () => {
        const first = socket.read() ?? Buffer.of(0);
        if (count < 255 && first[0] === 0) return socket.end(SETTINGS);
        const agent = connect(count < 255 ? `${folder}/old` : process.env.NOVAKMS_SOCKET);
        sockets.push(agent.on("error", () => socket.destroy()));
        agent.write(first);
        socket.pipe(agent).pipe(socket);
      });
    });
    await once(old.listen(`${folder}/old`), "listening");
    await once(server.listen(`${folder}/front`), "listening");
    const kms = new Client({ socket: `${folder}/front`, timeoutMs });
    try {
      const sent = failure(kms.put("node/sent", "v"));
      await Promise.all([
        ...Array.from({ length: 300 }, () => kms.derive("p")),
        kms.put("node/waiting", "v"),
      ]);
      assert.equal(verdict(await sent), "UNKNOWN maybeExecuted");
    } finally {
      for (const each of [kms, old, server]) each.close();
      for (const socket of sockets) socket.destroy();
    }
  },
);

check("a known wallet needs a call only to confirm its key", async (_, accept, folder) => {
  const { uptime } = process;
  let seconds = uptime();
  process.uptime = () => seconds;
  try {
    const connecting = Client.connect({ socket: `${folder}/socket`, timeoutMs });
    let peer = await accept();
    peer.socket.write(response(await peer.read()));
    const kms = await connecting;
    const open = (user) =>
      kms.wallet("users", user).then(({ publicKey }) => publicKey.version, verdict);
    /** Responds to the call with a key of this version. Version 0 is a refusal. */
    async function serve(call, version) {
      const { callId } = await Promise.race([peer.read(), call.then(() => assert.fail("no call"))]);
      const key = create(GetPublicKeyResponseSchema, {
        version,
        type: KeyType.ED25519,
        publicKey: Buffer.alloc(32, 1),
      });
      const payload = version ? toBinary(GetPublicKeyResponseSchema, key) : undefined;
      peer.socket.write(frame("response", { callId, status: version ? 0 : 9 }, payload));
      assert.equal(await call, version || "FAILED_PRECONDITION");
    }
    for (const user of [1, 2]) await serve(open(user), 1);
    seconds += 0.011;
    const confirming = open(1);
    assert.equal(await open(2), 1);
    await serve(confirming, 1);
    (await kms.wallet("users", 2)).publicKey.raw.fill(0);
    await serve(open(2), 1);
    // Another version, a disable and its end each apply to all users.
    for (const version of [2, 0, 3]) {
      seconds += 0.011;
      for (const user of [1, 2]) await serve(open(user), version);
    }
    const moved = kms.get("k");
    peer.socket.destroy();
    peer = await accept();
    peer.socket.write(response(await peer.read()));
    await moved;
    await serve(open(1), 4);
    kms.close();
    assert.equal(await open(1), "CANCELLED");
  } finally {
    process.uptime = uptime;
  }
});

test("gRPC is not loaded for a current agent, and an idle client lets the process exit", () => {
  const program = `new (require("novakms").Client)({ timeoutMs: 300000 }).whoami().then(() =>
    console.log(Object.keys(require.cache).some((path) => path.includes("grpc-js"))))`;
  const busy = `for (const turn of [setImmediate, queueMicrotask]) turn(() =>
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50))`;
  const printed = execFileSync(process.execPath, ["-e", `${program}; ${busy}`], {
    timeout: timeoutMs,
  });
  assert.equal(`${printed}`, "false\n");
});

check("2,000 calls of 10 kB complete while the agent is killed", async (_, __, folder) => {
  const socket = `${folder}/agent/socket`;
  const options = ["--dev-dir", "kms", "--socket", socket];
  const parent = spawn("novakms-agent", options, { stdio: ["ignore", "ignore", "pipe"] });
  const log = on(createInterface({ input: parent.stderr }), "line");
  async function nextAgent() {
    for (;;) {
      const pid = /agent.start pid=(\d+)/.exec((await log.next()).value[0])?.[1];
      if (pid) return Number(pid);
    }
  }
  try {
    let agent = nextAgent();
    await agent;
    const kms = new Client({ socket, timeoutMs });
    const contents = (n) => Buffer.alloc(10_000, `${n},`);
    const keys = Array.from({ length: 100 }, (_, n) => `node/restart/${n}`);
    await Promise.all(keys.map((key, n) => kms.put(key, contents(n))));
    const before = process.memoryUsage.rss();
    let [doneCount, unknownCount] = [0, 0];
    async function call(_, index) {
      const n = index % keys.length;
      if (Math.floor(index / keys.length) % 2) {
        assert.ok(contents(n).equals(await kms.get(keys[n])));
      } else {
        await kms.put(keys[n], contents(n)).catch((error) => {
          assert.equal(verdict(error), "UNKNOWN maybeExecuted");
          unknownCount++;
        });
      }
      if ([300, 1100].includes(++doneCount))
        agent = agent.then((pid) => process.kill(pid, "SIGKILL")).then(nextAgent);
    }
    await Promise.all(Array.from({ length: 2000 }, call));
    await agent;
    assert.ok(unknownCount <= 2 * 255, "only writes in flight have an unknown outcome");
    assert.ok(process.memoryUsage.rss() - before < 128 << 20);
  } finally {
    parent.kill();
    await once(parent, "exit");
  }
});
