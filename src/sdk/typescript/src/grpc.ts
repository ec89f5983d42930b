// SPDX-License-Identifier: Apache-2.0
// gRPC calls, for agents up to 0.2.0, and up to 0.4.0 after late pings. Loading grpc-js is slow, so
// only channel.ts loads this module, when it meets such an agent.
import { fromBinary } from "@bufbuild/protobuf";
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { AnySchema, anyUnpack } from "@bufbuild/protobuf/wkt";
import * as grpc from "@grpc/grpc-js";
import { type Call, checkMaySend } from "./call";
import { afterInput, now } from "./clock";
import { decode } from "./codec";
import { KmsError } from "./errors";
import { checkOwner, connectError, probe } from "./socket";
import { agentError, codeOf, transportError } from "./status";
import { type ErrorDetails, ErrorDetailsSchema } from "./v1/frame_pb";
import { onAbort, within } from "./wait";

const State = grpc.connectivityState;
const CONNECT_ATTEMPTS_MAX = 3;
const STATUS_DETAILS_FIELD = 3; // Of google.rpc.Status.
// grpc-js's message for REFUSED_STREAM, and for a stream after the last one of a graceful GOAWAY. It has
// no other way to tell. Any other message means an unknown outcome.
const REFUSED = "Stream refused by server";

function dateOf(deadline: number): number {
  return Date.now() + Math.ceil(deadline - now());
}

function detailsOf(error: grpc.StatusObject): ErrorDetails | undefined {
  const reader = new BinaryReader(
    Buffer.from(error.metadata.get("grpc-status-details-bin")[0] ?? ""),
  );
  while (reader.pos < reader.len) {
    const [field, type] = reader.tag();
    if (field !== STATUS_DETAILS_FIELD) {
      reader.skip(type);
      continue;
    }
    const details = anyUnpack(fromBinary(AnySchema, reader.bytes()), ErrorDetailsSchema);
    if (details) return details;
  }
  return undefined;
}

/** With `isLost`, the connection failed before the agent had responded. */
type Failure = { error: KmsError; isLost?: boolean };

/** The failure of a call that was handed to a connection. `isCancelled` means by the application. */
function failureOf(error: grpc.StatusObject, call: Call, isCancelled: boolean): Failure {
  const { isWrite } = call.method;
  // grpc-js makes up statuses with the agent's codes, which say nothing about a write. The agent's
  // errors are Trailers-Only, so they include the content type.
  if (
    error.code !== grpc.status.OK &&
    error.metadata.get("content-type")[0] === "application/grpc"
  ) {
    try {
      return { error: agentError(call, error.code, error.details, detailsOf(error)) };
    } catch {
      return { error: transportError("the error's details do not decode", isWrite) };
    }
  }
  const code = codeOf(error.code);
  if (code === "DEADLINE_EXCEEDED" || (code === "CANCELLED" && isCancelled))
    return { error: new KmsError(code, error.details, { maybeExecuted: isWrite }) };
  return {
    error: transportError(error.details, isWrite && error.details !== REFUSED),
    isLost: true,
  };
}

export class GrpcChannel {
  private client?: grpc.Client;
  /** The probe in progress, which concurrent calls share. */
  private probing?: Promise<KmsError | undefined>;
  private isClosed = false;

  constructor(private readonly path: string) {}

  get isConnected(): boolean {
    return !this.isClosed && this.client?.getChannel().getConnectivityState(false) === State.READY;
  }

  close(): void {
    this.isClosed = true;
    this.client?.close();
  }

  /** Rejects if the call was not sent. */
  async send(call: Call): Promise<{ response: unknown } | Failure> {
    const { method, request, deadline, signal } = call;
    const client = await this.connect(call);
    checkMaySend(call, this.isClosed);
    return new Promise((resolve) => {
      const cancel = () => stream.cancel();
      const stream = client.makeUnaryRequest(
        `/${method.name}`,
        (bytes: Uint8Array) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length),
        (bytes) => decode(method.output, bytes),
        request,
        { deadline: dateOf(deadline) },
        (error, response) => {
          unwatch?.();
          if (!error) return resolve({ response });
          // The status follows, as it was received: grpc-js makes an error of OK without a message.
          stream.once("status", ({ code }) =>
            resolve(failureOf({ ...error, code }, call, signal?.aborted || this.isClosed)),
          );
        },
      );
      const unwatch = signal && onAbort(signal, cancel);
    });
  }

  /** Connects first, so that a call without a connection is known not to have been sent. */
  private async connect(call: Call): Promise<grpc.Client> {
    const { deadline, signal } = call;
    for (let attempt = 0; attempt < CONNECT_ATTEMPTS_MAX; attempt++) {
      checkMaySend(call, this.isClosed);
      // On every call, because grpc-js reconnects on its own.
      const owner = checkOwner(this.path);
      const client = this.open();
      const channel = client.getChannel();
      channel.getConnectivityState(true); // Connects, and returns the state before that.
      while (channel.getConnectivityState(false) === State.CONNECTING) {
        const change = new Promise((done) =>
          channel.watchConnectivityState(State.CONNECTING, dateOf(deadline), done),
        );
        await within(change, deadline - now(), signal);
        // A GOAWAY that came with the agent's SETTINGS is processed first.
        await new Promise<void>(afterInput);
        checkMaySend(call, this.isClosed);
      }
      if (channel.getConnectivityState(false) === State.READY) return client;
      this.probing ??= probe(this.path, owner).finally(() => {
        this.probing = undefined;
      });
      const error = await within(this.probing, deadline - now(), signal);
      if (error) throw error;
    }
    checkMaySend(call, this.isClosed);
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
