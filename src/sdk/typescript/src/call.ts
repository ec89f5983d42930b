// SPDX-License-Identifier: Apache-2.0
// A call on its way to the agent, as both transports see it.
import type { DescMessage, DescMethod } from "@bufbuild/protobuf";
import { MethodOptions_IdempotencyLevel as Level } from "@bufbuild/protobuf/wkt";
import { now } from "./clock";
import { KmsError } from "./errors";

export interface Method {
  /** "package.Service/Method". */
  name: string;
  output: DescMessage;
  isWrite: boolean;
  /** Executing it twice has the effect of executing it once. */
  isRepeatable: boolean;
}

export interface Call {
  readonly method: Method;
  readonly request: Uint8Array;
  /** FAILED_PRECONDITION means that its condition is false. */
  readonly comparesVersion: boolean;
  /** On the clock of `now`. */
  readonly deadline: number;
  readonly signal?: AbortSignal;
}

const METHODS = new Map<DescMethod, Method>();

export function methodOf(desc: DescMethod): Method {
  let method = METHODS.get(desc);
  if (!method) {
    method = {
      name: `${desc.parent.typeName}/${desc.name}`,
      output: desc.output,
      isWrite: desc.idempotency !== Level.NO_SIDE_EFFECTS,
      isRepeatable: desc.idempotency !== Level.IDEMPOTENCY_UNKNOWN,
    };
    METHODS.set(desc, method);
  }
  return method;
}

/** The error of a call that is over before it was sent. */
export function unsentError({ signal }: Call, isClosed: boolean): KmsError {
  if (isClosed) return new KmsError("CANCELLED", "the client is closed");
  if (signal?.aborted)
    return new KmsError("CANCELLED", "the call was cancelled before it was sent");
  return new KmsError("DEADLINE_EXCEEDED", "the call timed out before it was sent");
}

export function checkMaySend(call: Call, isClosed: boolean): void {
  if (isClosed || call.signal?.aborted || now() >= call.deadline) throw unsentError(call, isClosed);
}
