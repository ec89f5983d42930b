// SPDX-License-Identifier: Apache-2.0
// gRPC calls to the agent's socket.
import { lstatSync } from "node:fs";
import { dirname, resolve } from "node:path";
import {
  type DescMessage,
  type DescMethodUnary,
  type MessageInitShape,
  type MessageShape,
  create,
  fromBinary,
  toBinary,
} from "@bufbuild/protobuf";
import * as grpc from "@grpc/grpc-js";
import { KmsError, errorOf } from "./errors";

export interface ClientOptions {
  /** Without it $NOVAKMS_SOCKET, else the agent's usual place. */
  socket?: string;
  /** For calls that name none; 10,000 without it. */
  timeoutMs?: number;
}

export interface CallOptions {
  timeoutMs?: number;
  /** Ends the call with CANCELLED. */
  signal?: AbortSignal;
}

const State = grpc.connectivityState;
const WRITES = ["Put", "Delete", "BatchPut", "PutIf", "DeleteIf"];
const TIMEOUT_MS_MAX = 300_000; // As much as a node gives a call.
const MESSAGE_BYTES_MAX = 4 << 20;
const WRITABLE_BY_OTHERS = 0o022;
const STICKY = 0o1000;

function noAgent(path: string, why: unknown): KmsError {
  return new KmsError(
    "UNAVAILABLE",
    `no agent answers at ${path} (${why}): start this program as \`novakms-agent [OPTIONS] -- COMMAND\``,
  );
}

/** Node cannot ask who listens, so nobody else may be able to have put the socket there. */
function checkOwner(path: string): void {
  for (const at of [dirname(path), path]) {
    let why: string | undefined;
    try {
      const file = lstatSync(at);
      if (file.uid !== 0 && file.uid !== process.geteuid?.()) {
        why = `belongs to user ${file.uid}, who is neither this user nor root`;
      } else if (file.isSymbolicLink()) {
        why = "is a symbolic link";
      } else if (file.isDirectory() && file.mode & WRITABLE_BY_OTHERS && !(file.mode & STICKY)) {
        why = "can be changed by other users";
      }
    } catch (error) {
      throw noAgent(path, (error as NodeJS.ErrnoException).code);
    }
    if (why) {
      throw new KmsError(
        "PERMISSION_DENIED",
        `${at} ${why}: set NOVAKMS_SOCKET to the socket of your own novakms-agent`,
      );
    }
  }
}

/** Resolves when the channel has left that state, at the deadline, or at the signal. */
function change(
  client: grpc.Client,
  state: grpc.connectivityState,
  deadline: number,
  signal?: AbortSignal,
): Promise<void> {
  return new Promise((succeed) => {
    const done = () => {
      signal?.removeEventListener("abort", done);
      succeed();
    };
    signal?.addEventListener("abort", done);
    client.getChannel().watchConnectivityState(state, deadline, done);
  });
}

export class Channel {
  private readonly path: string;
  readonly timeoutMs: number;
  private client?: grpc.Client;
  private isClosed = false;

  constructor({ socket, timeoutMs = 10_000 }: ClientOptions) {
    this.path = resolve(
      socket || process.env.NOVAKMS_SOCKET || `/tmp/novakms-${process.geteuid?.()}/agent.sock`,
    );
    this.timeoutMs = timeoutMs;
  }

  close(): void {
    this.isClosed = true;
    this.client?.close();
  }

  async call<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    fields: MessageInitShape<I>,
    { timeoutMs = this.timeoutMs, signal }: CallOptions,
  ): Promise<MessageShape<O>> {
    if (typeof timeoutMs !== "number" || Number.isNaN(timeoutMs))
      throw new KmsError("INVALID_ARGUMENT", "timeoutMs: must be a number");
    const request = toBinary(method.input, create(method.input, fields));
    if (request.length > MESSAGE_BYTES_MAX) {
      throw new KmsError(
        "RESOURCE_EXHAUSTED",
        `the request has ${request.length} bytes; at most 4 MiB are allowed`,
      );
    }
    const deadline = Date.now() + Math.min(Math.ceil(timeoutMs), TIMEOUT_MS_MAX);
    const client = this.open();
    // The connection comes first, so that a call that finds none is known not to have been sent.
    for (;;) {
      if (signal?.aborted || this.isClosed)
        throw new KmsError("CANCELLED", "the call was cancelled before it was sent");
      if (Date.now() >= deadline)
        throw new KmsError("DEADLINE_EXCEEDED", "the call's time was over before it was sent");
      client.getChannel().getConnectivityState(true); // Connects, and gives the state before that.
      const state = client.getChannel().getConnectivityState(false);
      if (state === State.READY) break;
      if (state === State.TRANSIENT_FAILURE || state === State.SHUTDOWN)
        throw noAgent(this.path, "no connection");
      await change(client, state, deadline, signal);
    }
    const kind = { isWrite: WRITES.includes(method.name), comparesVersion: "version" in fields };
    return new Promise((succeed, fail) => {
      const cancel = () => call.cancel();
      const call = client.makeUnaryRequest(
        `/${method.parent.typeName}/${method.name}`,
        (bytes: Uint8Array) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length),
        (bytes) => fromBinary(method.output, bytes),
        request,
        { deadline },
        (error, answer) => {
          signal?.removeEventListener("abort", cancel);
          if (error) fail(errorOf(error, kind));
          else succeed(answer as MessageShape<O>);
        },
      );
      signal?.addEventListener("abort", cancel);
    });
  }

  private open(): grpc.Client {
    if (this.isClosed) throw new KmsError("CANCELLED", "the client is closed");
    // For each call, since grpc-js connects whenever it likes.
    checkOwner(this.path);
    // A channel that has failed refuses calls for a growing time; a new one tries at once.
    if (this.client?.getChannel().getConnectivityState(false) === State.TRANSIENT_FAILURE) {
      this.client.close();
      this.client = undefined;
    }
    this.client ??= new grpc.Client(`unix://${this.path}`, grpc.credentials.createInsecure(), {
      "grpc.enable_http_proxy": 0, // An enclave's proxy leads outside.
      "grpc.use_local_subchannel_pool": 1,
    });
    return this.client;
  }
}
