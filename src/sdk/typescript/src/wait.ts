// SPDX-License-Identifier: Apache-2.0
// Bounded waits.
import { startTimer } from "./clock";

const WATCHES = new WeakMap<AbortSignal, { actions: Set<() => void>; listener(): void }>();

/**
 * Runs the action when the signal aborts, and returns a function that stops watching. All actions
 * share one listener, because Node.js takes more than ten for a leak.
 */
export function onAbort(signal: AbortSignal, action: () => void): () => void {
  const watch = WATCHES.get(signal) ?? newWatch(signal);
  if (watch.actions.add(action).size === 1) signal.addEventListener("abort", watch.listener);
  return () => {
    watch.actions.delete(action);
    if (watch.actions.size === 0) signal.removeEventListener("abort", watch.listener);
  };
}

function newWatch(signal: AbortSignal) {
  const actions = new Set<() => void>();
  const listener = () => {
    for (const action of actions) action();
  };
  WATCHES.set(signal, { actions, listener });
  return { actions, listener };
}

/** Resolves as the promise does, or to undefined after `ms` or at the signal. It must not reject. */
export function within<T>(
  promise: Promise<T>,
  ms: number,
  signal?: AbortSignal,
): Promise<T | undefined> {
  return new Promise((succeed) => {
    if (signal?.aborted) return succeed(undefined);
    const done = (result?: T) => {
      timer.stop();
      unwatch?.();
      succeed(result);
    };
    const stop = () => done();
    const timer = startTimer(stop, ms);
    const unwatch = signal && onAbort(signal, stop);
    promise.then(done);
  });
}
