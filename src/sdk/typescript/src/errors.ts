// SPDX-License-Identifier: Apache-2.0
// How a call fails, and what the caller may do then (docs/sdk.md, Errors).
import { fromBinary } from "@bufbuild/protobuf";
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { AnySchema, anyUnpack } from "@bufbuild/protobuf/wkt";
import { type ServiceError, status } from "@grpc/grpc-js";
import { type Version, versionOf } from "./conditions";
import { type ErrorDetails, ErrorDetailsSchema } from "./v1/frame_pb";

/** gRPC's canonical codes by name, such as "NOT_FOUND". */
export type Code = Exclude<keyof typeof status, "OK">;

const PASSING: Code[] = ["UNAVAILABLE", "ABORTED", "DEADLINE_EXCEEDED"];
const UNDECIDED: Code[] = ["CANCELLED", "UNKNOWN", "DEADLINE_EXCEEDED", "INTERNAL"];
const STATUS_DETAILS_FIELD = 3; // Of google.rpc.Status.

/** A failed call, or item of a batch. Its message is one sentence for people. */
export class KmsError extends Error {
  override readonly name = "KmsError";
  /** Making the call again is safe, and may succeed. */
  readonly retryable: boolean;
  /** How long to wait before that. */
  readonly retryAfterMs: number;
  /** The write may have happened all the same. */
  readonly maybeExecuted: boolean;
  /** The node may lack an earlier write of this application. */
  readonly mayMiss: boolean;

  constructor(
    readonly code: Code,
    message: string,
    { retryAfterMs = 0, maybeExecuted = false, mayMiss = false } = {},
  ) {
    super(message);
    this.retryable = !maybeExecuted && (PASSING.includes(code) || retryAfterMs > 0);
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

export function codeOf(number: number): Code {
  return (status[number] ?? "UNKNOWN") as Code;
}

function detailsOf(error: ServiceError): ErrorDetails | undefined {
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

/** The error of a call that was handed to a connection. */
export function errorOf(
  error: ServiceError,
  { isWrite, comparesVersion }: { isWrite: boolean; comparesVersion: boolean },
): KmsError {
  const code = codeOf(error.code);
  // The agent's UNAVAILABLE says that nothing was done. grpc-js's own, without trailers, does not.
  if (code === "UNAVAILABLE" && Object.keys(error.metadata.getMap()).length === 0) {
    const message = `the connection to novakms-agent failed during the call (${error.details})`;
    return new KmsError(isWrite ? "UNKNOWN" : code, message, { maybeExecuted: isWrite });
  }
  try {
    const details = detailsOf(error);
    const maybeExecuted = isWrite && (UNDECIDED.includes(code) || details?.stamp !== undefined);
    if (code === "ALREADY_EXISTS" || (code === "FAILED_PRECONDITION" && comparesVersion)) {
      const version = details?.version && versionOf(details.version);
      return new ConditionFailedError(code, error.details, version, { ...details, maybeExecuted });
    }
    return new KmsError(code, error.details, { ...details, maybeExecuted });
  } catch {
    return new KmsError(code, error.details, { maybeExecuted: isWrite });
  }
}
