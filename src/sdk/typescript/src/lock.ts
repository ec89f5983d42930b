// SPDX-License-Identifier: Apache-2.0
// The lock protocol (docs/developers/sdk.md, Locks).
//
// A lock is a key with a TTL. Its value is "HOLDER:N": a random holder id and a sequence number. Each
// acquisition or renewal has its own N, so orSame recognizes exactly that write, and a write with an
// unknown outcome can be retried. Deletes name a version, so they cannot remove another holder's lock.
import { randomBytes } from "node:crypto";
import { performance } from "node:perf_hooks"; // Fake clocks replace the global.
import type { CallOptions } from "./channel";
import type { Client, PutIfOptions, Versioned } from "./client";
import { type Timer, startTimer } from "./clock";
import type { Version } from "./conditions";
import { flag } from "./convert";
import { ConditionFailedError, KmsError, LockLostError } from "./errors";
import { checkOptions, refuse } from "./options";
import { Retry } from "./retry";
import { KeyTurns, Turns } from "./turns";
import { onAbort, within } from "./wait";

export interface LockOptions extends CallOptions {
  /** The lock expires after this time unless it is renewed. Must be above maxClockSkewMs. */
  ttlMs: number;
  /** At least the nodes' MAX_CLOCK_SKEW_MS; 5,000 by default. The lease is ttlMs minus this. */
  maxClockSkewMs?: number;
  /**
   * Renew the lock in the background until it is released, even if no variable refers to it. This
   * does not keep the process alive.
   */
  keepAlive?: boolean;
  /** Called once, when the lock's `lost` is aborted. */
  onLost?: () => unknown;
}

/** An acquired lock. Concurrent calls run in sequence, but a release overtakes a renewal that hangs. */
export interface Lock {
  /** The fencing token: above that of every earlier holder, and unchanged by renewals. */
  readonly token: bigint;
  /** How long the holder may still rely on the lock; 0 if it is expired, lost or released. */
  readonly remainingMs: number;
  /**
   * Aborted with a LockLostError when a renewal finds the lock lost, or its lease runs out. That is
   * final. A release does not abort it.
   */
  readonly lost: AbortSignal;
  /** Starts a new lease, or throws LockLostError. After any other error the previous lease applies. */
  renew(options?: CallOptions): Promise<void>;
  /**
   * Releases the lock. Throws LockLostError if it was lost before. A second release does nothing. The
   * timeout stops a release, but the signal does not.
   */
  release(options?: CallOptions): Promise<void>;
}

const CALL_MS_MAX = 10_000; // A call that hangs is retried instead of using up a long timeout.
const CLEANUP_MS_MAX = 60_000;
const CLEANUP_WAIT_MS_MAX = 2000; // Then the cleanup continues in the background.
const ACQUISITIONS_MAX = 64;
const GRACE_MS_MAX = 1000; // How long a write in flight may delay a cancellation, a timeout or a release.
const SETTLE_TTL_MS = 2000;
const NOTICE_MS_MAX = 100; // A loss is reported this long before the lease ends, because timers are late.
const PAUSE_MS_MAX = 500; // After a background renewal has failed.
const SEEN_HELD_MS_MAX = 1000; // How long the result of a poll also applies to the other waiters.
const BUSY = "another holder had the lock until the timeout";
const RELEASED = "the lock was released";
const LOST = "the lock was lost: it expired, or another client deleted or replaced it";

/**
 * Gives a write time to finish after its cancellation or deadline. A write that is cut short can take
 * effect after the cleanup has looked for it, and would then block the lock for its whole TTL.
 */
async function withGrace<T>(
  { timeoutMs = 0, signal }: CallOptions,
  write: (options: CallOptions) => Promise<T>,
): Promise<T> {
  if (signal?.aborted || timeoutMs <= 0) return write({ timeoutMs, signal }); // Fails unsent.
  const delayed = new AbortController();
  const result = write({ timeoutMs: timeoutMs + GRACE_MS_MAX, signal: delayed.signal });
  const finished = result.catch(() => {});
  const cancel = () => within(finished, GRACE_MS_MAX).then(() => delayed.abort());
  const unwatch = signal && onAbort(signal, cancel);
  return result.finally(unwatch);
}

function background(action: () => void, ms: number): Timer {
  const timer = startTimer(action, ms);
  timer.handle.unref();
  return timer;
}

/** Sends the calls of one client's locks. */
export class LockCalls {
  /** A burst waits here, where a cancellation leaves nothing to clean up. */
  private readonly acquisitions = new Turns("this client's other acquisitions", ACQUISITIONS_MAX);
  readonly waiters = new KeyTurns("this client's other waiters for the lock");

  constructor(
    private readonly kms: Client,
    /** A second connection, so that renewals and releases do not wait behind other calls. */
    readonly urgent: Client,
  ) {}

  /** Only a key's first waiter polls. Together they would use up the rate limit, which renewals need. */
  pollInTurn(key: Uint8Array, retry: Retry, poll: (queue: Turns) => Promise<void>): Promise<void> {
    return this.waiters.use(key, async (queue) => {
      const wait = retry.wait();
      const enteredAt = performance.now();
      let hadTurn = false;
      try {
        await queue.run(wait, () => {
          hadTurn = true;
          return poll(queue);
        });
      } catch (error) {
        if (hadTurn || wait.signal?.aborted) throw error;
        if (queue.seenHeldAt >= Math.max(enteredAt, performance.now() - SEEN_HELD_MS_MAX))
          throw new KmsError("DEADLINE_EXCEEDED", BUSY);
        await poll(queue); // There is time for one attempt: the lock may be free, or the agent unreachable.
      }
    });
  }

  acquire(key: Uint8Array, value: string, options: PutIfOptions, retry: Retry): Promise<Versioned> {
    const write = (call: CallOptions) =>
      this.kms.putIf(key, value, "absent", { ...call, ...options });
    return this.acquisitions.run(retry.call(), () => withGrace(retry.call(CALL_MS_MAX), write));
  }
}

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
  private isReleased = false;
  /** Undefined until a release has stopped waiting for renewals. */
  private releasedInTime?: boolean;
  private isRemoved = false;
  private overtookRenewal = false;
  private readonly renewals = new Turns("another renewal of the lock");
  private readonly releases = new Turns("another release of the lock");
  private readonly loss = new AbortController();
  private readonly keepAlive: boolean;
  /** The holder wants to be told of a loss. Otherwise it may still renew after the lease has run out. */
  private isWatched: boolean;
  private expiryTimer?: Timer;
  private renewalTimer?: Timer;

  constructor(
    private readonly calls: LockCalls,
    private readonly key: Uint8Array,
    { ttlMs, maxClockSkewMs = 5000, keepAlive, onLost }: LockOptions,
    private readonly retryOf: (options: CallOptions) => Retry,
  ) {
    if (!(maxClockSkewMs >= 0 && ttlMs > maxClockSkewMs)) {
      throw new KmsError(
        "INVALID_ARGUMENT",
        "ttlMs: must be above maxClockSkewMs (5,000 by default), which must not be negative",
      );
    }
    if (onLost !== undefined && typeof onLost !== "function") refuse("onLost: must be a function");
    if (onLost) this.loss.signal.addEventListener("abort", () => onLost());
    this.keepAlive = flag("keepAlive", keepAlive);
    this.isWatched = this.keepAlive || onLost !== undefined;
    this.ttlMs = ttlMs;
    this.durationMs = ttlMs - maxClockSkewMs;
  }

  get remainingMs(): number {
    if (this.isReleased || this.loss.signal.aborted) return 0;
    return Math.max(this.validUntil - performance.now(), 0);
  }

  get lost(): AbortSignal {
    this.isWatched = true;
    this.watch(); // The timer may not have run yet, if the holder blocks the event loop.
    return this.loss.signal;
  }

  /** Returns false if another holder has the lock and `waits` is false. */
  async acquire(options: CallOptions, { waits }: { waits: boolean }): Promise<boolean> {
    const retry = this.retryOf(options);
    if (retry.call().timeoutMs <= 0) {
      const advice = "to acquire a lock only if it is free, call tryAcquire without a timeout";
      throw new KmsError(
        "DEADLINE_EXCEEDED",
        `timeoutMs: leaves no time to ask for the lock; ${advice}`,
      );
    }
    let isAcquired = false;
    try {
      if (waits) await this.calls.pollInTurn(this.key, retry, (queue) => this.poll(queue, retry));
      else if (!(await this.extend(retry))) return false;
      if (options.signal?.aborted)
        throw new KmsError("CANCELLED", "the call was cancelled", { maybeExecuted: true });
      isAcquired = true;
    } finally {
      if (!isAcquired) await this.abandon();
    }
    this.watch();
    if (this.keepAlive) this.scheduleRenewal();
    return true;
  }

  async renew(options: CallOptions = {}): Promise<void> {
    checkOptions(options);
    if (this.isReleased) throw new LockLostError(RELEASED);
    const retry = this.retryOf(options);
    await this.renewals.run(retry.call(), async () => {
      this.watch();
      const isHeld = this.version && (await this.extend(retry));
      this.watch();
      if (!isHeld || this.loss.signal.aborted) throw new LockLostError(LOST);
    });
  }

  async release(options: CallOptions = {}): Promise<void> {
    checkOptions(options);
    const retry = this.retryOf({ timeoutMs: options.timeoutMs });
    this.watch();
    this.isReleased = true;
    this.expiryTimer?.stop();
    this.renewalTimer?.stop();
    await this.releases.run(retry.call(), async () => {
      if (this.isRemoved) return;
      const timeoutMs = Math.min(retry.call().timeoutMs / 2, GRACE_MS_MAX);
      await this.renewals.run({ timeoutMs }, async () => {}).catch(() => {});
      this.overtookRenewal ||= !this.renewals.isIdle;
      this.releasedInTime ??= performance.now() < this.validUntil;
      const wasHeld = this.version && (await this.remove(retry));
      this.isRemoved = true;
      // After an unknown outcome, this holder's own write may be what changed the key.
      const mayHaveHeld = this.releasedInTime && this.hasUnresolvedWrite;
      if (this.loss.signal.aborted || !(wasHeld || mayHaveHeld)) throw new LockLostError(LOST);
    });
  }

  private get hasUnresolvedWrite(): boolean {
    return this.unknownSince !== undefined || this.overtookRenewal;
  }

  /** Reports a loss now, or checks again when the lease is about to run out. */
  private watch(): void {
    if (!this.isWatched || this.isReleased) return;
    this.expiryTimer?.stop();
    const leftMs = this.remainingMs - Math.min(this.durationMs / 20, NOTICE_MS_MAX);
    if (leftMs > 0) this.expiryTimer = background(() => this.watch(), leftMs);
    else this.loss.abort(new LockLostError(LOST));
  }

  /** Renews whenever a third of the lease has passed, until the lock is released or lost. */
  private scheduleRenewal(pauseMs = this.remainingMs - (this.durationMs * 2) / 3): void {
    if (this.remainingMs === 0) return;
    // A renewal that hangs leaves time for another.
    const renew = () =>
      this.renew({ timeoutMs: Math.min(this.remainingMs, this.durationMs / 3, CALL_MS_MAX) }).then(
        () => this.scheduleRenewal(),
        () => this.scheduleRenewal(Math.min(this.durationMs / 20, PAUSE_MS_MAX)),
      );
    this.renewalTimer = background(renew, pauseMs);
  }

  private async poll(queue: Turns, retry: Retry): Promise<void> {
    for (;;) {
      const isAcquired = await this.extend(retry);
      queue.seenHeldAt = performance.now();
      if (isAcquired) return;
      retry.share(queue.length, this.calls.waiters.keyCount);
      await this.backOff(new KmsError("DEADLINE_EXCEEDED", BUSY), retry);
    }
  }

  /** Writes until at least half of a lease remains. Returns false if the condition fails. */
  private async extend(retry: Retry): Promise<boolean> {
    for (;;) {
      if (this.releasedInTime !== undefined) throw new LockLostError(RELEASED);
      if (this.loss.signal.aborted) return false;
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
      if (this.validUntil - performance.now() >= this.durationMs / 2) return true;
      const slow = "writing the lock took over half of its lease: use a longer ttlMs";
      await this.backOff(new KmsError("DEADLINE_EXCEEDED", slow), retry);
    }
  }

  private async write(retry: Retry): Promise<void> {
    // The lease starts with the first request that may have stored this value.
    const since = this.unknownSince ?? performance.now();
    const value = this.holder + this.sequence;
    const options = { ttlMs: this.ttlMs, orSame: true };
    const written = this.version
      ? this.calls.urgent.putIf(this.key, value, this.version, {
          ...retry.call(CALL_MS_MAX),
          ...options,
        })
      : this.calls.acquire(this.key, value, options, retry);
    const { version } = await written.catch((error) => this.noteFailure(error, since));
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
          const latest = await this.calls.urgent.getLatest(this.key, retry.call(CALL_MS_MAX));
          if (latest.value.toString("latin1", 0, this.holder.length) !== this.holder) return false;
          version = latest.version;
        }
        await this.calls.urgent
          .deleteIf(this.key, version, retry.call(CALL_MS_MAX))
          .catch((error) => this.noteFailure(error, performance.now()));
        return version === this.version;
      } catch (error) {
        if (error instanceof KmsError && error.code === "NOT_FOUND") return false;
        if (!(error instanceof ConditionFailedError)) await this.backOff(error, retry);
        else if (!error.version || !this.hasUnresolvedWrite) return false;
        else version = undefined; // The current version may be that of an unresolved renewal.
      }
    }
  }

  /** Removes what a failed acquisition may have stored. If that fails too, the TTL removes it. */
  private async abandon(): Promise<void> {
    if (!this.version && this.unknownSince === undefined) return;
    const retry = new Retry(CLEANUP_MS_MAX);
    const remove = () => this.remove(retry).catch(() => {});
    await within(this.settle(retry).then(remove, remove), CLEANUP_WAIT_MS_MAX);
  }

  /**
   * Retries an unresolved first write until it succeeds, or throws. Voters may hold that write as a
   * pending proposal, which a read ignores, whereas a write completes or supersedes it. The TTL is
   * short, in case this request is what stores the value and no delete follows.
   */
  private async settle(retry: Retry): Promise<void> {
    const value = this.holder + this.sequence;
    const ttlMs = Math.min(this.ttlMs, SETTLE_TTL_MS);
    while (!this.version) {
      const options = { ...retry.call(CALL_MS_MAX), ttlMs, orSame: true };
      try {
        this.version = (await this.calls.urgent.putIf(this.key, value, "absent", options)).version;
      } catch (error) {
        await this.backOff(error, retry);
      }
    }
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
