// SPDX-License-Identifier: Apache-2.0
// A client's calls to the agent: their queue, deadlines and cancellation, and which of them are sent
// again when the agent restarts. They share one connection, with frames if the agent serves them.
import { resolve } from "node:path";
import type {
  DescMessage,
  DescMethodUnary,
  MessageInitShape,
  MessageShape,
} from "@bufbuild/protobuf";
import { type Call, checkMaySend, methodOf, unsentError } from "./call";
import { type Timer, afterInput, now, startTimer } from "./clock";
import { encode } from "./codec";
import { type Fallback, dial } from "./dial";
import { KmsError } from "./errors";
import { CALLS_MAX, type Events, FRAME_BYTES_MAX, FrameConnection, frameBytes } from "./frames";
import type { GrpcChannel } from "./grpc";
import { undecided } from "./status";
import { Condition } from "./v1/kms_pb";
import { onAbort } from "./wait";
import { WalletCache } from "./wallet_cache";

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

interface Pending extends Call {
  resolve(response: unknown): void;
  reject(error: unknown): void;
  /** It may be sent again after an unknown outcome. */
  isRepeatable: boolean;
  /** Stops watching its signal. */
  unwatch?: () => void;
  /** While it is in flight. */
  connection?: FrameConnection<Pending>;
  callId: number;
  sendCount: number;
  /** It is a write that an earlier agent may have executed. */
  isUndecided: boolean;
  /** Its neighbors in the queue. */
  previous?: Pending;
  next?: Pending;
}

const TIMEOUT_MS_MAX = 300_000; // The longest timeout that a node allows.
const SENDS_MAX = 3; // A call that crashes the agent must not do so until its deadline.
// How long gRPC is used before the agent gets another ping.
const FALLBACK_MS: Record<Fallback, number> = { "old agent": 60_000, "late pings": 1000 };
const RESOLVED = Promise.resolve();

// The agent accepts 1,024 connections, which forgotten clients must not use up. Garbage collection
// may come too late, so a process also disconnects its oldest idle channels beyond this number.
const CONNECTED_MAX = 64;
const CONNECTED = new Set<Channel>();
const OWNERS = new FinalizationRegistry((release: () => void) => release());

function isRotationFromVersion(fields: Record<string, unknown>): boolean {
  return Boolean(fields.fromVersion);
}

function comparesVersion(fields: Record<string, unknown>): boolean {
  return fields.condition === Condition.VERSION || isRotationFromVersion(fields);
}

/** The calls that wait to be sent. A call that ends there leaves at once, and frees its request. */
class Queue {
  first?: Pending;
  private last?: Pending;

  /** Inserts the call before `next`, or at the end. */
  insert(call: Pending, next?: Pending): void {
    this.link(next ? next.previous : this.last, call);
    this.link(call, next);
  }

  remove(call: Pending): void {
    if (call !== this.first && !call.previous) return;
    this.link(call.previous, call.next);
    call.previous = call.next = undefined;
  }

  private link(previous?: Pending, next?: Pending): void {
    if (previous) previous.next = next;
    else this.first = next;
    if (next) next.previous = previous;
    else this.last = previous;
  }
}

export class Channel {
  readonly path: string;
  readonly timeoutMs: number;
  /** The client is a result of connect(). */
  hasApp = false;
  /** Waiting or in flight, except with gRPC. */
  private readonly calls = new Set<Pending>();
  private readonly queue = new Queue();
  /** The last is the current connection. The others complete their calls after a goaway. */
  private connections: FrameConnection<Pending>[] = [];
  private dialing?: AbortController;
  private grpc?: GrpcChannel;
  private grpcUntil = 0;
  private grpcCallCount = 0;
  private walletCache?: WalletCache;
  /** One timer serves all deadlines. It keeps the process alive while there are calls. */
  private timer?: Timer;
  private timerAt = Number.POSITIVE_INFINITY;
  private isFlushDue = false;
  private isClosed = false;
  private isOrphan = false;

  private readonly events: Events<Pending> = {
    change: () => this.flushSoon(),
    succeed: (call, response) => {
      this.forget(call);
      call.resolve(response);
    },
    fail: (call, error) => this.fail(call, error),
    lose: (call, error) => this.repeat(call, error),
  };

  constructor({ socket, timeoutMs = 10_000 }: ChannelOptions) {
    this.path = resolve(
      socket || process.env.NOVAKMS_SOCKET || `/tmp/novakms-${process.geteuid?.()}/agent.sock`,
    );
    this.timeoutMs = timeoutMs;
  }

  /** The wallets that the current connection has returned. The next agent may have another file. */
  get wallets(): WalletCache | undefined {
    if (this.isClosed || this.connections.at(-1)?.state !== "open") return undefined;
    this.walletCache ??= new WalletCache();
    return this.walletCache;
  }

  forgetWallets(): void {
    this.walletCache = undefined;
  }

  /** Disconnects once the owner has been garbage-collected, and its calls are complete. */
  belongTo(owner: object): void {
    OWNERS.register(owner, () => {
      this.isOrphan = true;
      this.flushSoon();
    });
  }

  /** The next call connects again. */
  private disconnectIfIdle(): void {
    if (this.calls.size + this.grpcCallCount > 0 || !CONNECTED.delete(this)) return;
    this.dialing?.abort();
    this.connections.at(-1)?.leave();
    this.grpc?.close();
    this.grpc = undefined;
    this.forgetWallets();
    this.stopTimer();
  }

  /** Earlier calls still complete, unless they need a new connection. */
  close(): void {
    this.isClosed = true;
    CONNECTED.delete(this);
    this.dialing?.abort();
    this.grpc?.close();
    this.leaveIfSent();
    if (this.calls.size === 0) this.stopTimer();
  }

  private leaveIfSent(): void {
    const last = this.connections.at(-1);
    if (last?.state !== "open") while (this.queue.first) this.interrupt(this.queue.first);
    else if (!this.queue.first) last.leave();
  }

  /** Copies the fields before it returns. */
  call<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    fields: MessageInitShape<I>,
    { timeoutMs = this.timeoutMs, signal }: CallOptions,
  ): Promise<MessageShape<O>> {
    return new Promise((resolve, reject) => {
      if (typeof timeoutMs !== "number" || Number.isNaN(timeoutMs))
        throw new KmsError("INVALID_ARGUMENT", "timeoutMs: must be a number");
      const known = methodOf(method);
      this.start({
        method: known,
        request: encode(method.input, fields),
        comparesVersion: comparesVersion(fields),
        isRepeatable: known.isRepeatable || isRotationFromVersion(fields),
        deadline: now() + Math.min(Math.ceil(timeoutMs), TIMEOUT_MS_MAX),
        signal,
        resolve,
        reject,
        unwatch: undefined,
        connection: undefined,
        callId: 0,
        sendCount: 0,
        isUndecided: false,
        previous: undefined,
        next: undefined,
      });
    });
  }

  private start(call: Pending): void {
    if (frameBytes(call) > FRAME_BYTES_MAX) {
      const message = `the request has ${frameBytes(call)} bytes; at most 4 MiB are allowed`;
      throw new KmsError("RESOURCE_EXHAUSTED", message);
    }
    checkMaySend(call, this.isClosed);
    this.watch(call);
    this.queue.insert(call);
    this.flushSoon();
  }

  private watch(call: Pending): void {
    if (call.signal) call.unwatch = onAbort(call.signal, () => this.interrupt(call));
    if (this.calls.add(call).size === 1) this.timer?.handle.ref();
    this.wakeAt(call.deadline);
  }

  private forget(call: Pending): void {
    this.queue.remove(call);
    call.unwatch?.();
    this.calls.delete(call);
    if (this.calls.size === 0) this.timer?.handle.unref();
  }

  private fail(call: Pending, error: unknown): void {
    this.forget(call);
    call.reject(call.isUndecided && error instanceof KmsError ? undecided(error) : error);
  }

  /** Ends a call that was cancelled or has timed out, or that waits in a closed client. */
  private interrupt(call: Pending): void {
    this.flushSoon();
    if (!call.connection) {
      this.fail(call, unsentError(call, this.isClosed));
      return;
    }
    call.connection.cancel(call.callId);
    const facts = { maybeExecuted: call.method.isWrite };
    const error = call.signal?.aborted
      ? new KmsError("CANCELLED", "the call was cancelled", facts)
      : new KmsError(
          "DEADLINE_EXCEEDED",
          "novakms-agent did not respond before the deadline",
          facts,
        );
    this.fail(call, error);
  }

  /** Queues a call that its agent has left behind, if that is safe. */
  private repeat(call: Pending, error: KmsError): void {
    const isSafe = call.isRepeatable || !error.maybeExecuted;
    if (!isSafe || call.sendCount === SENDS_MAX || this.isClosed) {
      this.fail(call, error);
      return;
    }
    call.isUndecided ||= error.maybeExecuted;
    call.connection = undefined;
    let next = this.queue.first;
    while (next?.sendCount) next = next.next; // Calls keep their order.
    this.queue.insert(call, next);
  }

  private wakeAt(deadline: number): void {
    if (deadline >= this.timerAt) return;
    this.timer?.stop();
    this.timerAt = deadline;
    // After a blocked event loop, responses that have arrived are read first.
    const expireSoon = () => afterInput(() => this.expire());
    this.timer = startTimer(expireSoon, Math.ceil(deadline - now()));
  }

  private stopTimer(): void {
    this.timer?.stop();
    this.timer = undefined;
    this.timerAt = Number.POSITIVE_INFINITY;
  }

  private expire(): void {
    const nowMs = now();
    let earliest = Number.POSITIVE_INFINITY;
    for (const call of this.calls) {
      if (call.deadline <= nowMs) this.interrupt(call);
      else earliest = Math.min(earliest, call.deadline);
    }
    this.stopTimer();
    this.wakeAt(earliest);
  }

  /** Calls that start together share a write. Fake clocks replace nextTick, but not promises. */
  private flushSoon(): void {
    if (this.isFlushDue) return;
    this.isFlushDue = true;
    RESOLVED.then(this.flush);
  }

  private readonly flush = (): void => {
    this.isFlushDue = false;
    const nowMs = now();
    for (const connection of this.connections) {
      if (this.calls.size === 0) connection.leaveIfStalled();
      connection.write(nowMs, (callId) => this.dequeue(connection, callId, nowMs));
    }
    if (this.isClosed) this.leaveIfSent();
    if (this.isOrphan) this.disconnectIfIdle();
    if (!this.queue.first || this.dialing || this.connections.at(-1)?.state === "open") return;
    // The agent may be another one after gRPC's connection has closed.
    if (nowMs < this.grpcUntil && this.grpc?.isConnected) this.sendWithGrpc(this.grpc);
    else this.connect();
  };

  private dequeue(connection: FrameConnection<Pending>, callId: number, nowMs: number) {
    while (this.queue.first && this.queue.first.deadline <= nowMs) this.interrupt(this.queue.first);
    const call = this.queue.first;
    if (!call) return undefined;
    this.queue.remove(call);
    call.connection = connection;
    call.callId = callId;
    call.sendCount++;
    return call;
  }

  private async connect(): Promise<void> {
    CONNECTED.add(this);
    for (const channel of CONNECTED) {
      if (CONNECTED.size <= CONNECTED_MAX) break;
      channel.disconnectIfIdle();
    }
    this.forgetWallets();
    this.dialing = new AbortController();
    const { signal } = this.dialing;
    try {
      const result = await dial(this.path, signal);
      if (typeof result === "string") {
        if (!signal.aborted) this.fallBack(result);
      } else if (signal.aborted) {
        result.destroy();
      } else {
        this.connections = this.connections.filter(({ state }) => state !== "closed");
        this.connections.push(new FrameConnection(result, this.events));
      }
    } catch (error) {
      while (this.queue.first && !signal.aborted) this.fail(this.queue.first, error);
    }
    this.dialing = undefined;
    if (signal.aborted) this.flushSoon(); // A call may have started since then.
  }

  private fallBack(why: Fallback): void {
    // Unlike import(), require also works in Jest's sandbox.
    this.grpc ??= new (require("./grpc") as typeof import("./grpc")).GrpcChannel(this.path);
    this.grpcUntil = now() + FALLBACK_MS[why];
    this.sendWithGrpc(this.grpc);
  }

  private sendWithGrpc(grpc: GrpcChannel): void {
    while (this.queue.first && this.grpcCallCount < CALLS_MAX)
      this.exchangeWithGrpc(grpc, this.queue.first);
  }

  private async exchangeWithGrpc(grpc: GrpcChannel, call: Pending): Promise<void> {
    this.forget(call); // gRPC watches its deadline and its signal.
    call.sendCount++;
    this.grpcCallCount++;
    const outcome = await grpc.send(call).catch((error) => ({ error, isLost: false }));
    this.grpcCallCount--;
    this.flushSoon();
    if ("response" in outcome) {
      call.resolve(outcome.response);
    } else if (outcome.isLost && !call.signal?.aborted) {
      this.watch(call);
      this.repeat(call, outcome.error);
    } else {
      this.fail(call, outcome.error);
    }
  }
}
