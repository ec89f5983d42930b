// SPDX-License-Identifier: Apache-2.0
// Opens a connection, and finds out whether the agent serves frames (docs/reference/protocol.md,
// section 20).
import { now } from "./clock";
import { decode } from "./codec";
import { AgentSocket, LENGTH_BYTES, PREFIX_BYTES, pingFrame } from "./frames";
import { checkOwner, connectError, declined, refusalText } from "./socket";
import { FrameHeaderSchema } from "./v1/frame_pb";

const ATTEMPTS_MAX = 3;
// Agents of 0.3.0 and 0.4.0 choose gRPC after 10 ms of silence. A busy event loop delays the ping.
const PING_MS_MAX = 5;
// Later agents send a silent client these SETTINGS, which decide nothing.
const INVITATION_START = Buffer.from("00001e040000000000f04b", "hex");
const INVITATION_BYTES = 39;

/** The agent has responded in HTTP/2: to a timely ping, or only to late ones. */
export type Fallback = "old agent" | "late pings";

/** Returns the end of the first frame's header, or PREFIX_BYTES for HTTP/2's SETTINGS. */
function greetingEnd(data: Buffer): number {
  return PREFIX_BYTES + (data.length < PREFIX_BYTES ? 0 : data.readUInt16BE(LENGTH_BYTES));
}

/** Returns undefined for the ping's acknowledgement, and otherwise why the agent declines. */
function objection(data: Buffer): string | undefined {
  try {
    const { kind } = decode(FrameHeaderSchema, data, PREFIX_BYTES, greetingEnd(data));
    if (kind.case === "ping" && kind.value.ack) return undefined;
    if (kind.case === "goaway") return kind.value.reason;
  } catch {
    // Reported below.
  }
  return "its first frame is malformed";
}

/** Resolves to the agent's first bytes, which are incomplete if it closed the connection. */
function greet(socket: AgentSocket, path: string): Promise<{ data: Buffer; isLate: boolean }> {
  return new Promise((resolve, reject) => {
    const began = now();
    const greeting = { data: Buffer.alloc(0), isLate: true };
    let isConnected = false;
    const collect = (data: Buffer) => {
      greeting.data = Buffer.concat([greeting.data, data]);
      const start = greeting.data.subarray(0, INVITATION_START.length);
      if (start.equals(INVITATION_START.subarray(0, start.length))) {
        if (greeting.data.length < INVITATION_BYTES) return;
        greeting.data = greeting.data.subarray(INVITATION_BYTES);
      }
      if (greeting.data.length < greetingEnd(greeting.data)) return;
      socket.off("data", collect).pause().unshift(greeting.data);
      resolve(greeting);
    };
    socket.on("error", ({ code }: NodeJS.ErrnoException) => {
      if (!isConnected) reject(connectError(path, `${code}`)); // Otherwise "close" follows.
    });
    socket.on("data", collect).on("close", () => resolve(greeting));
    socket.connect(path, () => {
      isConnected = true;
      socket.write(pingFrame());
      greeting.isLate = now() - began > PING_MS_MAX;
    });
    socket.unref(); // The timer of waiting calls keeps the process alive.
  });
}

/**
 * Resolves to a paused socket with the acknowledgement unread, or rejects with a KmsError. The signal
 * closes a socket that still waits for the agent.
 */
export async function dial(path: string, signal: AbortSignal): Promise<AgentSocket | Fallback> {
  for (let attempt = 1; ; attempt++) {
    const owner = checkOwner(path);
    const socket = new AgentSocket();
    const destroy = () => socket.destroy();
    signal.addEventListener("abort", destroy);
    const { data, isLate } = await greet(socket, path).finally(() =>
      signal.removeEventListener("abort", destroy),
    );
    const isLast = attempt === ATTEMPTS_MAX || signal.aborted;
    if (data.length < greetingEnd(data)) {
      if (isLast) throw declined(path, owner, "");
    } else if (greetingEnd(data) === PREFIX_BYTES) {
      destroy();
      const refusal = refusalText(data);
      if (refusal !== undefined) throw declined(path, owner, refusal);
      if (!isLate) return "old agent";
      if (isLast) return "late pings";
    } else {
      const refusal = objection(data);
      if (refusal === undefined) return socket;
      destroy();
      throw declined(path, owner, refusal);
    }
  }
}
