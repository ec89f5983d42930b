// SPDX-License-Identifier: Apache-2.0
// The deadline of an operation that consists of several calls, and the backoff between its attempts.
import { performance } from "node:perf_hooks"; // Fake clocks replace the global.
import type { CallOptions } from "./channel";
import { KmsError } from "./errors";
import { within } from "./wait";

const BACKOFF_MS_MIN = 10;
const BACKOFF_MS_MAX = 500;
const SHARED_BACKOFF_MS_MIN = 20; // About 100 attempts a second.
const RESERVE_MS_MAX = 1000;

export class Retry {
  private readonly deadline: number;
  /** No retry starts this close to the deadline: a write that is cut short has an unknown outcome. */
  private readonly reserveMs: number;
  private backoffMs = BACKOFF_MS_MIN;

  constructor(
    timeoutMs: number,
    private readonly signal?: AbortSignal,
  ) {
    if (typeof timeoutMs !== "number" || Number.isNaN(timeoutMs))
      throw new KmsError("INVALID_ARGUMENT", "timeoutMs: must be a number");
    this.deadline = performance.now() + timeoutMs;
    this.reserveMs = Math.min(timeoutMs / 10, RESERVE_MS_MAX);
  }

  /** Returns the options of the next call: the time that is left, up to limitMs. */
  call(limitMs = Number.POSITIVE_INFINITY): CallOptions & { timeoutMs: number } {
    return { timeoutMs: Math.min(this.deadline - performance.now(), limitMs), signal: this.signal };
  }

  /** Returns the limits of a wait after which an attempt may still start. */
  wait(): CallOptions & { timeoutMs: number } {
    return { timeoutMs: this.deadline - performance.now() - this.reserveMs, signal: this.signal };
  }

  /**
   * Shortens the next pause, to retry as often as that many callers would together.
   * The `keys` that a client polls share one limit.
   */
  share(callers: number, keys: number): void {
    const limitMs = Math.max(BACKOFF_MS_MAX / callers, SHARED_BACKOFF_MS_MIN * keys);
    this.backoffMs = Math.min(this.backoffMs, limitMs);
  }

  /** Waits with exponential backoff and jitter. Throws the error if there is no time for a retry. */
  async pause(error: KmsError): Promise<void> {
    const availableMs = this.wait().timeoutMs;
    if (availableMs <= error.retryAfterMs) throw error;
    const ms = Math.min(error.retryAfterMs + Math.random() * this.backoffMs, availableMs);
    this.backoffMs = Math.min(2 * this.backoffMs, BACKOFF_MS_MAX);
    await within(new Promise(() => {}), ms, this.signal);
    if (this.signal?.aborted) {
      const { maybeExecuted } = error;
      throw new KmsError("CANCELLED", "the call was cancelled between attempts", { maybeExecuted });
    }
  }
}
