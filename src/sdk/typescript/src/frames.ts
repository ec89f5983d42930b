// SPDX-License-Identifier: Apache-2.0
// One connection that multiplexes calls in length-prefixed frames (docs/reference/protocol.md,
// sections 5, 6 and 20).
import { Socket } from "node:net";
import type { MessageInitShape } from "@bufbuild/protobuf";
import type { Call } from "./call";
import { Writer, decode } from "./codec";
import type { KmsError } from "./errors";
import { agentError, transportError } from "./status";
import { FrameHeaderSchema, type Response } from "./v1/frame_pb";

export const FRAME_BYTES_MAX = 4 << 20;
export const LENGTH_BYTES = 4;
export const PREFIX_BYTES = 6; // The frame's length, and its header's.
const REQUEST_HEADER_BYTES_MAX = 19; // With its length, and without the method's name.
// At 256 calls the agent stops reading, and would not see cancellations.
export const CALLS_MAX = 255;
const WRITE_BYTES = 64 << 10; // No further frame joins a write of this size.
// It selects frames however late it arrives.
const OPENING_TOKEN = Buffer.from("novakms1").readBigUInt64LE();

type Kind = MessageInitShape<typeof FrameHeaderSchema>["kind"];

/** What a connection reports. It reports the end of each call once, unless the call is cancelled. */
export interface Events<C> {
  /** The connection may have room for calls, or may have stopped accepting them. */
  change(): void;
  succeed(call: C, response: unknown): void;
  fail(call: C, error: KmsError): void;
  /** The agent has left without responding. The error says whether a write may have been executed. */
  lose(call: C, error: KmsError): void;
}

/** An upper bound of the length of the call's frame. */
export function frameBytes({ method, request }: Call): number {
  return REQUEST_HEADER_BYTES_MAX + method.name.length + request.length;
}

/** Goes on reading after a write has failed: the agent's last responses and goaway may be unread. */
export class AgentSocket extends Socket {
  /** A write has found that the agent reads no more. */
  isBroken = false;

  override _write(chunk: Uint8Array, encoding: BufferEncoding, done: () => void): void {
    super._write(chunk, encoding, (error?: NodeJS.ErrnoException | null) => {
      if (error?.code === "EPIPE") this.isBroken = true;
      else if (error) this.destroy(); // Nothing may follow a part of a frame.
      done();
    });
  }
}

const OUTPUT = new Writer();

function append(kind: Kind, payload?: Uint8Array): void {
  const at = OUTPUT.gap(PREFIX_BYTES);
  OUTPUT.message(FrameHeaderSchema, { kind });
  OUTPUT.fill(at + LENGTH_BYTES, PREFIX_BYTES - LENGTH_BYTES, OUTPUT.length - at - PREFIX_BYTES);
  if (payload) OUTPUT.raw(payload);
  OUTPUT.fill(at, LENGTH_BYTES, OUTPUT.length - at - LENGTH_BYTES);
}

export function pingFrame(): Uint8Array {
  append({ case: "ping", value: { token: OPENING_TOKEN } });
  return OUTPUT.take();
}

export class FrameConnection<C extends Call> {
  state: "open" | "leaving" | "closed" = "open";
  /** The text of the agent's goaway. */
  private reason = "";
  private readonly calls = new Map<number, C>();
  private lastCallId = 0;
  /** Cancels and acknowledgements that wait for the next write. */
  private readonly notices: Kind[] = [];
  private isWriting = false;
  /** The start of an incomplete frame, and the size at which it is worth another look. */
  private parts: Buffer[] = [];
  private partsBytes = 0;
  private neededBytes = 0;

  /** Takes ownership of a result of dial. */
  constructor(
    private readonly socket: AgentSocket,
    private readonly events: Events<C>,
  ) {
    socket.on("data", (data) => this.receive(data)).resume();
    // Not "close" alone, which would wait for a write that the agent never reads.
    for (const event of ["end", "close"])
      socket.on(event, () => this.end(this.reason || "the agent closed it", events.lose));
  }

  private close(): void {
    this.state = "closed";
    this.calls.clear();
    this.socket.destroy();
  }

  cancel(callId: number): void {
    if (!this.calls.delete(callId)) return;
    this.notices.push({ case: "cancel", value: { callId: BigInt(callId) } });
    this.closeIfDrained();
  }

  /**
   * Sends as many calls as there is room for, in one write. `next` returns the call that gets this id,
   * if any. Calls wait outside while a write is pending, so they can still end as not sent.
   */
  write(nowMs: number, next: (callId: number) => C | undefined): void {
    if (this.isWriting || this.state === "closed") return;
    const earlierCallId = this.lastCallId;
    while (this.notices.length > 0) append(this.notices.pop());
    while (this.state === "open" && this.calls.size < CALLS_MAX && OUTPUT.length < WRITE_BYTES) {
      const call = next(this.lastCallId + 1);
      if (!call) break;
      this.calls.set(++this.lastCallId, call);
      const callId = BigInt(this.lastCallId);
      const timeoutMs = Math.ceil(call.deadline - nowMs);
      append(
        { case: "request", value: { callId, method: call.method.name, timeoutMs } },
        call.request,
      );
    }
    if (OUTPUT.length === 0) return;
    this.isWriting = true;
    this.socket.write(OUTPUT.take(), this.onWritten);
    // A write that fails immediately has sent nothing.
    if (this.socket.isBroken) this.leave(earlierCallId);
  }

  private readonly onWritten = (): void => {
    this.isWriting = false;
    this.events.change();
  };

  private receive(data: Buffer): void {
    this.parts.push(data);
    this.partsBytes += data.length;
    if (this.partsBytes < this.neededBytes) return;
    let input = data;
    if (this.parts.length > 1) {
      input = Buffer.allocUnsafeSlow(this.partsBytes); // Buffer.concat would use the shared pool.
      let at = 0;
      for (const part of this.parts) at += part.copy(input, at);
    }
    try {
      const used = this.takeFrames(input);
      this.parts = used < input.length ? [input.subarray(used)] : [];
      this.partsBytes = input.length - used;
    } catch (error) {
      this.end((error as Error).message, this.events.fail);
    }
    this.closeIfDrained();
    this.events.change();
  }

  /** Returns the size of the complete frames. Throws if one is malformed. */
  private takeFrames(input: Buffer): number {
    for (let at = 0; ; at += this.neededBytes) {
      this.neededBytes = PREFIX_BYTES;
      if (input.length - at < PREFIX_BYTES) return at;
      const length = input.readUInt32BE(at);
      const payloadAt = at + PREFIX_BYTES + input.readUInt16BE(at + LENGTH_BYTES);
      const end = at + LENGTH_BYTES + length;
      if (length > FRAME_BYTES_MAX || payloadAt > end)
        throw new Error("a frame has an invalid length");
      this.neededBytes = end - at;
      if (end > input.length) return at;
      const { kind } = decode(FrameHeaderSchema, input, at + PREFIX_BYTES, payloadAt);
      if (kind.case === "response") {
        this.takeResponse(kind.value, input, payloadAt, end);
      } else if (kind.case === "goaway") {
        this.reason = kind.value.reason;
        this.leave(Number(kind.value.lastCallId));
      } else if (kind.case !== "ping") {
        throw new Error("a frame has an unexpected kind");
      } else if (!kind.value.ack) {
        this.notices.push({ case: "ping", value: { token: kind.value.token, ack: true } });
      }
    }
  }

  private takeResponse(response: Response, input: Buffer, start: number, end: number): void {
    const callId = Number(response.callId);
    if (callId < 1 || callId > this.lastCallId) throw new Error("a response belongs to no call");
    if (response.status && start < end) throw new Error("a response has a message and an error");
    const call = this.calls.get(callId);
    if (!call) return; // It was cancelled, or a goaway excluded it.
    this.calls.delete(callId);
    if (response.status) {
      this.events.fail(call, agentError(call, response.status, response.message, response.details));
      return;
    }
    try {
      this.events.succeed(call, decode(call.method.output, input, start, end));
    } catch (error) {
      this.events.fail(call, transportError((error as Error).message, call.method.isWrite));
    }
  }

  /** Starts no more calls, and closes after the last. Those after `lastCallId` were not executed. */
  leave(lastCallId = this.lastCallId): void {
    if (this.state === "closed") return;
    this.state = "leaving";
    for (const [callId, call] of this.calls) {
      if (callId <= lastCallId) continue;
      this.calls.delete(callId);
      this.events.lose(call, transportError(this.reason || "the call was refused", false));
    }
    this.closeIfDrained();
    this.events.change();
  }

  /** A write that the agent does not read would keep the process alive. */
  leaveIfStalled(): void {
    if (this.state === "open" && this.socket.writableLength > 0) this.leave();
  }

  private closeIfDrained(): void {
    if (this.state === "leaving" && this.calls.size === 0) this.close();
  }

  private end(why: string, report: (call: C, error: KmsError) => void): void {
    const calls = [...this.calls.values()];
    this.close();
    for (const call of calls) report(call, transportError(why, call.method.isWrite));
    this.events.change();
  }
}
