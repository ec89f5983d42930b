// SPDX-License-Identifier: Apache-2.0
// The errors of failed calls, and when to retry (docs/developers/sdk.md, Errors).
import type { Version } from "./conditions";

/** In the order of their numbers, from 1. */
export const CODES = [
  "CANCELLED",
  "UNKNOWN",
  "INVALID_ARGUMENT",
  "DEADLINE_EXCEEDED",
  "NOT_FOUND",
  "ALREADY_EXISTS",
  "PERMISSION_DENIED",
  "RESOURCE_EXHAUSTED",
  "FAILED_PRECONDITION",
  "ABORTED",
  "OUT_OF_RANGE",
  "UNIMPLEMENTED",
  "INTERNAL",
  "UNAVAILABLE",
  "DATA_LOSS",
  "UNAUTHENTICATED",
] as const;

/** gRPC's canonical codes by name, such as "NOT_FOUND". */
export type Code = (typeof CODES)[number];

const TRANSIENT: Code[] = ["UNAVAILABLE", "ABORTED", "DEADLINE_EXCEEDED"];

/** A failed call or batch item. The message is for people; branch on `code`. */
export class KmsError extends Error {
  override readonly name = "KmsError";
  /** The cause, such as "RATE_LIMITED" (ErrorReason in frame.proto). Empty if absent or unknown. */
  readonly reason: string;
  /** Retrying the call is safe and may succeed. */
  readonly retryable: boolean;
  /** How long to wait before retrying. */
  readonly retryAfterMs: number;
  /** The write may have taken effect despite the error. */
  readonly maybeExecuted: boolean;
  /** The node may lack an earlier write of this application. */
  readonly mayMiss: boolean;

  constructor(
    readonly code: Code,
    message: string,
    { retryAfterMs = 0, maybeExecuted = false, mayMiss = false, reason = "" } = {},
  ) {
    super(message);
    this.retryable = !maybeExecuted && (TRANSIENT.includes(code) || retryAfterMs > 0);
    this.reason = reason;
    this.retryAfterMs = retryAfterMs;
    this.maybeExecuted = maybeExecuted;
    this.mayMiss = mayMiss;
  }
}

/** A write's condition was false: ALREADY_EXISTS or FAILED_PRECONDITION. Nothing was written, unless `maybeExecuted`. */
export class ConditionFailedError extends KmsError {
  constructor(
    code: Code,
    message: string,
    /** The key's current version. Undefined if the key holds no value, or if an older node responded. */
    readonly version?: Version,
    details: ConstructorParameters<typeof KmsError>[2] = {},
  ) {
    super(code, message, details);
  }
}

/** The lock expired, or was deleted or replaced. Another holder may have acquired it. */
export class LockLostError extends KmsError {
  constructor(message: string) {
    super("FAILED_PRECONDITION", message);
  }
}

/** A signer's version of a named key has another public key than the pinned key. */
export class KeyChangedError extends KmsError {
  constructor(message: string) {
    super("FAILED_PRECONDITION", message);
  }
}

export function keyChanged({ name, version }: { name: string; version: number }): KeyChangedError {
  return new KeyChangedError(
    `version ${version} of the key "${name}" does not have the expected public key: check the app id, and that the cluster has its original master secret`,
  );
}
