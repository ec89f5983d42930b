// SPDX-License-Identifier: Apache-2.0
// Atomic read-modify-write of one key. A client queues its updates of a key, which would otherwise
// conflict with each other. The queue only saves retries: the write's condition provides the atomicity.
import { AsyncLocalStorage } from "node:async_hooks";
import type { CallOptions } from "./channel";
import type { Client, Versioned } from "./client";
import type { Bytes, Data } from "./convert";
import { ConditionFailedError, KmsError } from "./errors";
import type { Retry } from "./retry";
import { KeyTurns } from "./turns";

/** Computes the new value from the current one, which is undefined if the key holds no value. */
export type Updater = (current: Bytes | undefined) => Data | Promise<Data>;

export interface UpdateOptions extends CallOptions {
  /** Without it the new value does not expire. */
  ttlMs?: number;
  /** The maximum number of attempts; 64 by default. */
  attempts?: number;
}

const TURN_MS_MAX = 1000; // Then the next update starts, because the updater may be waiting for it.

/** One client's updates. */
export class Updates {
  private readonly queues = new KeyTurns("this client's other updates of the key", TURN_MS_MAX);
  private readonly isNested = new AsyncLocalStorage<boolean>();
  private updaterCount = 0;

  async run(
    kms: Client,
    key: Bytes,
    updater: Updater,
    options: UpdateOptions,
    retry: Retry,
  ): Promise<Versioned> {
    const { ttlMs, attempts = 64 } = options;
    if (!(attempts >= 1)) throw new KmsError("INVALID_ARGUMENT", "attempts: must be at least 1");
    const apply: Updater = (current) => this.apply(updater, current);
    const operation = () => update(kms, key, apply, { ttlMs, attempts }, retry);
    if (this.isNested.getStore()) return operation();
    return this.queues.use(key, (queue) => queue.run(retry.wait(), operation));
  }

  private async apply(updater: Updater, current: Bytes | undefined): Promise<Data> {
    this.updaterCount++;
    try {
      return await this.isNested.run(true, updater, current);
    } finally {
      // An enabled storage slows down every promise of the process.
      if (--this.updaterCount === 0) this.isNested.disable();
    }
  }
}

async function update(
  kms: Client,
  key: Data,
  updater: Updater,
  { ttlMs, attempts }: { ttlMs?: number; attempts: number },
  retry: Retry,
): Promise<Versioned> {
  for (let attempt = 1; ; attempt++) {
    const backOff = async (error: unknown) => {
      if (attempt + 1 > attempts || !(error instanceof KmsError) || error.maybeExecuted)
        throw error;
      if (!error.retryable && !(error instanceof ConditionFailedError)) throw error;
      await retry.pause(error);
    };
    let current: Versioned | undefined;
    try {
      current = await kms.getLatest(key, retry.call());
    } catch (error) {
      if (!(error instanceof KmsError && error.code === "NOT_FOUND")) {
        await backOff(error);
        continue;
      }
    }
    // Outside both try blocks: an error from the updater's own calls is not a reason to retry.
    const value = await updater(current?.value);
    try {
      // No orSame: another caller may have computed the same value.
      return await kms.putIf(key, value, current?.version ?? "absent", { ...retry.call(), ttlMs });
    } catch (error) {
      await backOff(error);
    }
  }
}
