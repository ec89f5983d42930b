// SPDX-License-Identifier: Apache-2.0
// Versions of values, and the conditions that a write can put on them.
import type { Stamp } from "./v1/frame_pb";

/** Identifies one value of one key. `hlc` strictly increases per key, also across deletes. */
export interface Version {
  readonly hlc: bigint;
  readonly writer: Uint8Array;
}

/** The key has this version; the key holds no value; or no condition. */
export type Condition = Version | "absent" | "none";

/** Copies the writer, whose buffer also holds the value of the response. */
export function versionOf(stamp?: Stamp): Version {
  return { hlc: stamp?.hlc ?? 0n, writer: new Uint8Array(stamp?.writer ?? []) };
}
