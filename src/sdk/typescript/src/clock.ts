// SPDX-License-Identifier: Apache-2.0
// Real time, also under a test's fake clock: the agent and the nodes do not follow that clock, and a
// client outlives it. No other module uses the global timers.
import { Socket } from "node:net";
import * as timers from "node:timers";
import { promisify } from "node:util";
import { MessageChannel } from "node:worker_threads";

/** Node.js fires a longer timer immediately. */
const TIMER_MS_MAX = 2 ** 31 - 1;

// Jest replaces only the globals. node:test and Sinon also replace these, usually after this line.
const { setTimeout, clearTimeout, setImmediate } = timers;
// Node's own functions have this getter, and their replacements do not.
const HAS_REAL_TIMERS =
  Boolean(process.versions.bun ?? process.versions.deno) ||
  [setTimeout, setImmediate].every(
    (f) => Object.getOwnPropertyDescriptor(f, promisify.custom)?.get,
  );

export interface Timer {
  /** Whether the timer keeps the process alive, as it does at first. */
  readonly handle: { ref(): void; unref(): void };
  stop(): void;
}

/** Monotonic milliseconds. */
export function now(): number {
  return process.uptime() * 1000;
}

/** No fake clock reaches a socket's timeout. It keeps no process alive, so a port does that. */
function startSocketTimer(action: () => void, ms: number): Timer {
  const handle = new MessageChannel().port1;
  const socket = new Socket();
  const stop = () => {
    socket.setTimeout(0);
    handle.close();
  };
  handle.ref();
  socket.setTimeout(ms, stop).once("timeout", action);
  return { handle, stop };
}

export function startTimer(action: () => void, ms: number): Timer {
  const delayMs = Math.min(Math.max(ms, 1), TIMER_MS_MAX);
  if (!HAS_REAL_TIMERS) return startSocketTimer(action, delayMs);
  const handle = setTimeout(action, delayMs);
  return { handle, stop: () => clearTimeout(handle) };
}

/** Runs the action after the event loop has read pending input. */
export function afterInput(action: () => void): void {
  if (HAS_REAL_TIMERS) setImmediate(action);
  else startTimer(action, 1);
}
