// SPDX-License-Identifier: Apache-2.0
// Maps a user's id to the name of a child key. tests/vectors/user-ids.json defines the mapping.
import { createHash } from "node:crypto";
import { bytes, checkedName } from "./convert";
import { refuse } from "./options";

/** A string that is not empty, or an integer. 42, 42n and "42" are the same user. */
export type UserId = string | number | bigint;

const NAME_BYTES_MAX = 255;

function textOf(user: unknown): string {
  if (typeof user === "string" && user !== "") return user;
  if (typeof user === "bigint" || Number.isSafeInteger(user)) return `${user}`;
  refuse("user: must be a string that is not empty, a safe integer or a bigint");
}

function escaped(byte: number): string {
  const character = String.fromCharCode(byte);
  if (/[!-~]/.test(character) && !":#%".includes(character)) return character;
  return `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
}

export function userKey(name: string, user: unknown): string {
  if (typeof name === "string" && /[#@]/.test(name))
    refuse("name: with a user, must be the name of a key without # or @");
  checkedName(name);
  const raw = bytes("user", textOf(user));
  const key = `${name}#${Array.from(raw.subarray(0, NAME_BYTES_MAX), escaped).join("")}`;
  if (key.length <= NAME_BYTES_MAX) return key;
  return `${name}#%%${createHash("sha256").update(raw).digest("hex")}`;
}
