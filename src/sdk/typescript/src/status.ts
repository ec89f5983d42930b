// SPDX-License-Identifier: Apache-2.0
// Converts the agent's statuses, and failures of the connection, to errors.
import type { Call } from "./call";
import { versionOf } from "./conditions";
import { CODES, type Code, ConditionFailedError, KmsError } from "./errors";
import { type ErrorDetails, ErrorReason } from "./v1/frame_pb";
import type { ItemStatus } from "./v1/kms_pb";

const UNDECIDED: Code[] = ["CANCELLED", "UNKNOWN", "DEADLINE_EXCEEDED", "INTERNAL"];

export function codeOf(status: number): Code {
  return CODES[status - 1] ?? "UNKNOWN";
}

export function agentError(
  call: Call,
  status: number,
  message: string,
  details?: ErrorDetails,
): KmsError {
  const code = codeOf(status);
  const maybeExecuted =
    call.method.isWrite && (UNDECIDED.includes(code) || details?.stamp !== undefined);
  const reason = details?.reason ? ErrorReason[details.reason] : "";
  const facts = { ...details, maybeExecuted, reason };
  if (code === "ALREADY_EXISTS" || (code === "FAILED_PRECONDITION" && call.comparesVersion)) {
    const version = details?.version && versionOf(details.version);
    return new ConditionFailedError(code, message, version, facts);
  }
  return new KmsError(code, message, facts);
}

export function transportError(why: string, maybeExecuted: boolean): KmsError {
  const message = `the connection to novakms-agent failed during the call (${why})`;
  return new KmsError(maybeExecuted ? "UNKNOWN" : "UNAVAILABLE", message, { maybeExecuted });
}

/** The error of a write whose earlier attempt may have been executed. */
export function undecided(error: KmsError): KmsError {
  const message = `novakms-agent exited during the call, and another attempt failed: ${error.message}`;
  const facts = { reason: error.reason, maybeExecuted: true };
  if (error instanceof ConditionFailedError)
    return new ConditionFailedError(error.code, message, error.version, facts);
  return new KmsError(error.code === "UNAVAILABLE" ? "UNKNOWN" : error.code, message, facts);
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
