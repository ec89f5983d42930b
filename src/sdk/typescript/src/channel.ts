// SPDX-License-Identifier: Apache-2.0
// gRPC calls to the agent's socket.
import { resolve } from "node:path";
import { setImmediate } from "node:timers/promises";
import {
  type DescMessage,
  type DescMethodUnary,
  type MessageInitShape,
  type MessageShape,
  create,
  fromBinary,
  toBinary,
} from "@bufbuild/protobuf";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import * as grpc from "@grpc/grpc-js";
import { KmsError } from "./errors";
import { checkOwner, connectError, probe } from "./socket";
import { errorOf } from "./status";
import { Condition } from "./v1/kms_pb";
import { within } from "./wait";

export interface ChannelOptions {
  /** Defaults to $NOVAKMS_SOCKET, or else /tmp/novakms-UID/agent.sock. */
  socket?: string;
  /** For calls that name none; 10,000 by default. */
  timeoutMs?: number;
}

export interface CallOptions {
  timeoutMs?: number;
  /** Aborting it fails the call with CANCELLED. */
  signal?: AbortSignal;
}

const State = grpc.connectivityState;
const TIMEOUT_MS_MAX = 300_000; // The longest timeout that a node allows.
const MESSAGE_BYTES_MAX = 4 << 20;
const CONNECT_ATTEMPTS_MAX = 3;

function comparesVersion(fields: Record<string, unknown>): boolean {
  return fields.condition === Condition.VERSION || Boolean(fields.fromVersion);
}

export class Channel {
  readonly path: string;
  readonly timeoutMs: number;
  private client?: grpc.Client;
  /** The probe in progress, which concurrent calls share. */
  private probing?: Promise<KmsError | undefined>;
  private isClosed = false;

  constructor({ socket, timeoutMs = 10_000 }: ChannelOptions) {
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
    const client = await this.connect(deadline, signal);
    this.checkMaySend(deadline, signal);
    const kind = {
      isWrite: method.idempotency !== MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS,
      comparesVersion: comparesVersion(fields),
    };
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
          if (!error) return succeed(answer as MessageShape<O>);
          // The status follows, as it was received: grpc-js makes an error of OK without a message.
          call.once("status", ({ code }) => {
            const status = { ...error, code };
            fail(errorOf(status, { ...kind, isCancelled: signal?.aborted || this.isClosed }));
          });
        },
      );
      signal?.addEventListener("abort", cancel);
    });
  }

  private checkMaySend(deadline: number, signal?: AbortSignal): void {
    if (this.isClosed) throw new KmsError("CANCELLED", "the client is closed");
    if (signal?.aborted)
      throw new KmsError("CANCELLED", "the call was cancelled before it was sent");
    if (Date.now() >= deadline)
      throw new KmsError("DEADLINE_EXCEEDED", "the call timed out before it was sent");
  }

  /** Connects first, so that a call without a connection is known not to have been sent. */
  private async connect(deadline: number, signal?: AbortSignal): Promise<grpc.Client> {
    for (let attempt = 0; attempt < CONNECT_ATTEMPTS_MAX; attempt++) {
      this.checkMaySend(deadline, signal);
      // On every call, because grpc-js reconnects on its own.
      const owner = checkOwner(this.path);
      const client = this.open();
      const channel = client.getChannel();
      channel.getConnectivityState(true); // Connects, and returns the state before that.
      while (channel.getConnectivityState(false) === State.CONNECTING) {
        const change = new Promise((done) =>
          channel.watchConnectivityState(State.CONNECTING, deadline, done),
        );
        await within(change, deadline - Date.now(), signal);
        await setImmediate(); // A GOAWAY that came with the agent's SETTINGS is processed first.
        this.checkMaySend(deadline, signal);
      }
      if (channel.getConnectivityState(false) === State.READY) return client;
      this.probing ??= probe(this.path, owner).finally(() => {
        this.probing = undefined;
      });
      const error = await within(this.probing, deadline - Date.now(), signal);
      if (error) throw error;
    }
    this.checkMaySend(deadline, signal);
    throw connectError(this.path, "the HTTP/2 handshake failed");
  }

  private open(): grpc.Client {
    // A failed channel refuses calls during its backoff; a new one connects immediately.
    if (this.client?.getChannel().getConnectivityState(false) === State.TRANSIENT_FAILURE) {
      this.client.close();
      this.client = undefined;
    }
    this.client ??= new grpc.Client(`unix://${this.path}`, grpc.credentials.createInsecure(), {
      "grpc.enable_http_proxy": 0, // The enclave's egress proxy must not be used.
      "grpc.enable_channelz": 0, // Statistics that cost time in every call.
      "grpc.use_local_subchannel_pool": 1,
    });
    return this.client;
  }
}
