// SPDX-License-Identifier: Apache-2.0
// The lock protocol (docs/developers/sdk.md, Locks).
//
// A lock is a key with a TTL. Its value is "HOLDER:N": a random holder id and a sequence number. Each
// acquisition or renewal has its own N, so orSame recognizes exactly that write, and a write with an
// unknown outcome can be retried. Deletes name a version, so they cannot remove another holder's lock.
import { randomBytes } from "node:crypto";
import type { CallOptions } from "./channel";
import type { Client } from "./client";
import type { Version } from "./conditions";
import { ConditionFailedError, KmsError, LockLostError } from "./errors";
import { checkOptions } from "./options";
import { Retry } from "./retry";

export interface LockOptions extends CallOptions {
  /** The lock expires after this time unless it is renewed. Must be above maxClockSkewMs. */
  ttlMs: number;
  /** At least the nodes' MAX_CLOCK_SKEW_MS; 5,000 by default. The lease is ttlMs minus this. */
  maxClockSkewMs?: number;
}

/** An acquired lock. Concurrent calls of renew and release run in sequence. */
export interface Lock {
  /** The fencing token: above that of every earlier holder, and unchanged by renewals. */
  readonly token: bigint;
  /** How long the holder may still rely on the lock; 0 if it is expired, lost or released. */
  readonly remainingMs: number;
  /** Starts a new lease, or throws LockLostError. After any other error the previous lease applies. */
  renew(options?: CallOptions): Promise<void>;
  /** Releases the lock. Throws LockLostError if it was lost before. A second release does nothing. */
  release(options?: CallOptions): Promise<void>;
}

const CALL_MS_MAX = 10_000; // A call that hangs is retried instead of using up a long timeout.
const CLEANUP_MS_MAX = 2000;
const LOST = "the lock was lost: it expired, or another client deleted or replaced it";

export class Lease implements Lock {
  token = 0n;
  private readonly ttlMs: number;
  private readonly durationMs: number;
  private readonly holder = `${randomBytes(16).toString("hex")}:`;
  private sequence = 0;
  /** Of the last write that is known to have succeeded. */
  private version?: Version;
  private validUntil = 0;
  /** The start of the first unresolved write. */
  private unknownSince?: number;
  /** Undefined until release is called. */
  private releasedInTime?: boolean;
  private isRemoved = false;
  private queue: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly kms: Client,
    private readonly key: Uint8Array,
    { ttlMs, maxClockSkewMs = 5000 }: LockOptions,
    private readonly retryOf: (options: CallOptions) => Retry,
  ) {
    if (!(maxClockSkewMs >= 0 && ttlMs > maxClockSkewMs)) {
      throw new KmsError(
        "INVALID_ARGUMENT",
        "ttlMs: must be above maxClockSkewMs (5,000 by default), which must not be negative",
      );
    }
    this.ttlMs = ttlMs;
    this.durationMs = ttlMs - maxClockSkewMs;
  }

  get remainingMs(): number {
    if (this.releasedInTime !== undefined) return 0;
    return Math.max(this.validUntil - performance.now(), 0);
  }

  /** Returns false if another holder has the lock and `waits` is false. */
  async acquire(options: CallOptions, { waits }: { waits: boolean }): Promise<boolean> {
    const retry = this.retryOf(options);
    let isAcquired = false;
    try {
      for (;;) {
        isAcquired = await this.extend(retry);
        if (isAcquired || !waits) return isAcquired;
        const busy = "another holder had the lock until the timeout";
        await this.backOff(new KmsError("DEADLINE_EXCEEDED", busy), retry);
      }
    } finally {
      if (!isAcquired) await this.abandon();
    }
  }

  renew(options: CallOptions = {}): Promise<void> {
    return this.enqueue(async () => {
      checkOptions(options);
      if (this.releasedInTime !== undefined) throw new LockLostError("the lock was released");
      if (!this.version || !(await this.extend(this.retryOf(options))))
        throw new LockLostError(LOST);
    });
  }

  release(options: CallOptions = {}): Promise<void> {
    return this.enqueue(async () => {
      checkOptions(options);
      if (this.isRemoved) return;
      this.releasedInTime ??= this.remainingMs > 0;
      const wasHeld = this.version && (await this.remove(this.retryOf(options)));
      this.isRemoved = true;
      // After an unknown outcome, this holder's own write may be what changed the key.
      if (!wasHeld && !(this.releasedInTime && this.unknownSince !== undefined))
        throw new LockLostError(LOST);
    });
  }

  private enqueue(operation: () => Promise<void>): Promise<void> {
    const result = this.queue.then(operation);
    this.queue = result.catch(() => {});
    return result.then(); // A new promise, so that Node reports a rejection that nobody handles.
  }

  /** Writes until at least half of a lease remains. Returns false if the condition fails. */
  private async extend(retry: Retry): Promise<boolean> {
    for (;;) {
      try {
        await this.write(retry);
      } catch (error) {
        if (error instanceof ConditionFailedError && !error.maybeExecuted) {
          this.forget();
          return false;
        }
        await this.backOff(error, retry);
        continue;
      }
      if (this.remainingMs >= this.durationMs / 2) return true;
      const slow = "writing the lock took over half of its lease: use a longer ttlMs";
      await this.backOff(new KmsError("DEADLINE_EXCEEDED", slow), retry);
    }
  }

  private async write(retry: Retry): Promise<void> {
    // The lease starts with the first request that may have stored this value.
    const since = this.unknownSince ?? performance.now();
    const options = { ...retry.call(CALL_MS_MAX), ttlMs: this.ttlMs, orSame: true };
    const { version } = await this.kms
      .putIf(this.key, this.holder + this.sequence, this.version ?? "absent", options)
      .catch((error) => this.noteFailure(error, since));
    if (!this.version) this.token = version.hlc;
    this.version = version;
    this.sequence++;
    this.unknownSince = undefined;
    this.validUntil = since + this.durationMs;
  }

  /** Handles a failed condition. A pending acquisition may still succeed; a renewal cannot. */
  private forget(): void {
    if (!this.version) return;
    this.version = undefined;
    this.unknownSince = undefined;
    this.sequence++;
    this.validUntil = 0;
  }

  /** Deletes this holder's value. Returns true if the last known version was still there. */
  private async remove(retry: Retry): Promise<boolean> {
    let version = this.version;
    for (;;) {
      try {
        if (!version) {
          const latest = await this.kms.getLatest(this.key, retry.call(CALL_MS_MAX));
          if (latest.value.toString("latin1", 0, this.holder.length) !== this.holder) return false;
          version = latest.version;
        }
        await this.kms
          .deleteIf(this.key, version, retry.call(CALL_MS_MAX))
          .catch((error) => this.noteFailure(error, performance.now()));
        return version === this.version;
      } catch (error) {
        if (error instanceof KmsError && error.code === "NOT_FOUND") return false;
        if (!(error instanceof ConditionFailedError)) await this.backOff(error, retry);
        else if (!error.version || this.unknownSince === undefined) return false;
        else version = undefined; // The current version may be that of an unresolved renewal.
      }
    }
  }

  /** Removes what a failed acquisition may have stored. If that fails too, the TTL removes it. */
  private async abandon(): Promise<void> {
    if (this.version || this.unknownSince !== undefined)
      await this.remove(new Retry(CLEANUP_MS_MAX)).catch(() => {});
  }

  private noteFailure(error: unknown, since: number): never {
    if (!(error instanceof KmsError) || error.maybeExecuted) this.unknownSince ??= since;
    throw error;
  }

  /** Pauses before the next attempt, or throws the error as the result of the whole operation. */
  private async backOff(error: unknown, retry: Retry): Promise<void> {
    if (!(error instanceof KmsError)) throw error;
    const maybeExecuted = error.maybeExecuted || this.unknownSince !== undefined;
    const result = new KmsError(error.code, error.message, { ...error, maybeExecuted });
    if (!error.retryable && !error.maybeExecuted) throw result;
    await retry.pause(result);
  }
}
