// SPDX-License-Identifier: Apache-2.0
// The errors of failed calls, and when to retry (docs/developers/sdk.md, Errors).
import { fromBinary } from "@bufbuild/protobuf";
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { AnySchema, anyUnpack } from "@bufbuild/protobuf/wkt";
import { type StatusObject, status } from "@grpc/grpc-js";
import { type Version, versionOf } from "./conditions";
import { type ErrorDetails, ErrorDetailsSchema } from "./v1/frame_pb";
import type { ItemStatus } from "./v1/kms_pb";

/** gRPC's canonical codes by name, such as "NOT_FOUND". */
export type Code = Exclude<keyof typeof status, "OK">;

const TRANSIENT: Code[] = ["UNAVAILABLE", "ABORTED", "DEADLINE_EXCEEDED"];
const UNDECIDED: Code[] = ["CANCELLED", "UNKNOWN", "DEADLINE_EXCEEDED", "INTERNAL"];
const STATUS_DETAILS_FIELD = 3; // Of google.rpc.Status.
// grpc-js's message for REFUSED_STREAM, and for a stream after the last one of a graceful GOAWAY. It has
// no other way to tell. Any other message means an unknown outcome.
const REFUSED = "Stream refused by server";

/** A failed call or batch item. The message is for people; branch on `code`. */
export class KmsError extends Error {
  override readonly name = "KmsError";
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
    { retryAfterMs = 0, maybeExecuted = false, mayMiss = false } = {},
  ) {
    super(message);
    this.retryable = !maybeExecuted && (TRANSIENT.includes(code) || retryAfterMs > 0);
    this.retryAfterMs = retryAfterMs;
    this.maybeExecuted = maybeExecuted;
    this.mayMiss = mayMiss;
  }
}

/** The condition of a write was false: ALREADY_EXISTS or FAILED_PRECONDITION. Nothing was written. */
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

function codeOf(number: number): Code {
  return (status[number] ?? "UNKNOWN") as Code;
}

function detailsOf(error: StatusObject): ErrorDetails | undefined {
  const reader = new BinaryReader(
    Buffer.from(error.metadata.get("grpc-status-details-bin")[0] ?? ""),
  );
  while (reader.pos < reader.len) {
    const [field, type] = reader.tag();
    if (field !== STATUS_DETAILS_FIELD) {
      reader.skip(type);
      continue;
    }
    const details = anyUnpack(fromBinary(AnySchema, reader.bytes()), ErrorDetailsSchema);
    if (details) return details;
  }
  return undefined;
}

interface FailedCall {
  isWrite: boolean;
  comparesVersion: boolean;
  /** By the application. */
  isCancelled: boolean;
}

/** Throws if the error's details do not decode. */
function agentError(error: StatusObject, { isWrite, comparesVersion }: FailedCall): KmsError {
  const code = codeOf(error.code);
  const details = detailsOf(error);
  const maybeExecuted = isWrite && (UNDECIDED.includes(code) || details?.stamp !== undefined);
  if (code === "ALREADY_EXISTS" || (code === "FAILED_PRECONDITION" && comparesVersion)) {
    const version = details?.version && versionOf(details.version);
    return new ConditionFailedError(code, error.details, version, { ...details, maybeExecuted });
  }
  return new KmsError(code, error.details, { ...details, maybeExecuted });
}

function transportError(why: string, maybeExecuted: boolean): KmsError {
  const message = `the connection to novakms-agent failed during the call (${why})`;
  return new KmsError(maybeExecuted ? "UNKNOWN" : "UNAVAILABLE", message, { maybeExecuted });
}

/** The error of a call that was handed to a connection. */
export function errorOf(error: StatusObject, call: FailedCall): KmsError {
  // grpc-js makes up statuses with the agent's codes, which say nothing about a write. The agent's
  // errors are Trailers-Only, so they include the content type.
  if (error.code !== status.OK && error.metadata.get("content-type")[0] === "application/grpc") {
    try {
      return agentError(error, call);
    } catch {
      return transportError("the error's details do not decode", call.isWrite);
    }
  }
  const code = codeOf(error.code);
  if (code === "DEADLINE_EXCEEDED" || (code === "CANCELLED" && call.isCancelled))
    return new KmsError(code, error.details, { maybeExecuted: call.isWrite });
  return transportError(error.details, call.isWrite && error.details !== REFUSED);
}

/** The error of a batch's item, if it failed. A write's item has a stamp if it was stored. */
export function itemError(
  item: { status?: ItemStatus; stamp?: unknown },
  isWrite = false,
): KmsError | undefined {
  if (!item.status?.code) return undefined;
  const code = codeOf(item.status.code);
  const maybeExecuted = isWrite && (UNDECIDED.includes(code) || item.stamp !== undefined);
  return new KmsError(code, item.status.message, { maybeExecuted });
}
