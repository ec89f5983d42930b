// SPDX-License-Identifier: Apache-2.0
// Rejects unknown options. Ignoring a misspelt one would derive another key, or overwrite a value.
import type { CallOptions } from "./channel";
import { KmsError } from "./errors";

export function refuse(message: string): never {
  throw new KmsError("INVALID_ARGUMENT", message);
}

const WARNED = new Set<string>();

/** For a likely mistake that a release has accepted. The message must be a constant. */
export function warnOnce(message: string): void {
  if (WARNED.has(message)) return;
  WARNED.add(message);
  if (typeof globalThis.process?.emitWarning === "function")
    process.emitWarning(message, "NovaKmsWarning");
  else console.warn(message); // In a browser.
}

/** Names a missing `await`, which would otherwise be reported as a wrong type. */
export function refusePromise(what: string, value: unknown): void {
  if (typeof (value as { then?: unknown })?.then === "function")
    refuse(`${what}: is a promise; await it first`);
}

/** Throws unless `given` is an object without other properties. Undefined counts as absent. */
export function checkNames<T extends object>(
  what: string,
  given: T,
  names: (keyof T & string)[],
): void {
  // Unlike a comparison of prototypes, this accepts objects of another vm context.
  if (Object.prototype.toString.call(given) !== "[object Object]")
    refuse(`${what}: must be an object with any of ${names.join(", ")}`);
  for (const [name, value] of Object.entries(given)) {
    if (value !== undefined && !names.some((known) => known === name))
      refuse(`${what}: unknown option "${name}"; the options are ${names.join(", ")}`);
  }
}

/** Checks the options of a call, which are `names` and those of every call. */
export function checkOptions<T extends CallOptions>(
  options: T,
  ...names: (keyof T & string)[]
): void {
  checkNames("options", options, [...names, "timeoutMs", "signal"]);
  if (options.signal && typeof options.signal.addEventListener !== "function")
    refuse("signal: must be an AbortSignal");
}
