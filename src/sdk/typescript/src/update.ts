// SPDX-License-Identifier: Apache-2.0
// Atomic read-modify-write of one key.
import type { CallOptions } from "./channel";
import type { Client, Versioned } from "./client";
import type { Data } from "./convert";
import { ConditionFailedError, KmsError } from "./errors";
import type { Retry } from "./retry";

/** Computes the new value from the current one, which is undefined if the key holds no value. */
export type Updater = (current: Buffer | undefined) => Data | Promise<Data>;

export interface UpdateOptions extends CallOptions {
  /** Without it the new value does not expire. */
  ttlMs?: number;
  /** The maximum number of attempts; 64 by default. */
  attempts?: number;
}

export async function update(
  kms: Client,
  key: Data,
  updater: Updater,
  { ttlMs, attempts = 64 }: UpdateOptions,
  retry: Retry,
): Promise<Versioned> {
  if (!(attempts >= 1)) throw new KmsError("INVALID_ARGUMENT", "attempts: must be at least 1");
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
