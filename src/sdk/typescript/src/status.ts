// SPDX-License-Identifier: Apache-2.0
// Converts gRPC statuses to errors.
import { fromBinary } from "@bufbuild/protobuf";
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { AnySchema, anyUnpack } from "@bufbuild/protobuf/wkt";
import { type StatusObject, status } from "@grpc/grpc-js";
import { versionOf } from "./conditions";
import { type Code, ConditionFailedError, KmsError } from "./errors";
import { type ErrorDetails, ErrorDetailsSchema, ErrorReason } from "./v1/frame_pb";
import type { ItemStatus } from "./v1/kms_pb";

const UNDECIDED: Code[] = ["CANCELLED", "UNKNOWN", "DEADLINE_EXCEEDED", "INTERNAL"];
const STATUS_DETAILS_FIELD = 3; // Of google.rpc.Status.
// grpc-js's message for REFUSED_STREAM, and for a stream after the last one of a graceful GOAWAY. It has
// no other way to tell. Any other message means an unknown outcome.
const REFUSED = "Stream refused by server";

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
  const reason = details?.reason ? ErrorReason[details.reason] : "";
  const facts = { ...details, maybeExecuted, reason };
  if (code === "ALREADY_EXISTS" || (code === "FAILED_PRECONDITION" && comparesVersion)) {
    const version = details?.version && versionOf(details.version);
    return new ConditionFailedError(code, error.details, version, facts);
  }
  return new KmsError(code, error.details, facts);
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
