// SPDX-License-Identifier: Apache-2.0
// Bounded waits.

/** Node.js fires a longer timer immediately. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/** Resolves as the promise does, or to undefined after `ms` or at the signal. It must not reject. */
export function within<T>(
  promise: Promise<T>,
  ms: number,
  signal?: AbortSignal,
): Promise<T | undefined> {
  return new Promise((succeed) => {
    if (signal?.aborted) return succeed(undefined);
    const done = (result?: T) => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", stop);
      succeed(result);
    };
    const stop = () => done();
    const timer = setTimeout(stop, Math.min(Math.max(ms, 0), TIMER_MS_MAX));
    signal?.addEventListener("abort", stop);
    promise.then(done);
  });
}
