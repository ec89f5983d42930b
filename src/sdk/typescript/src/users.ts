// SPDX-License-Identifier: Apache-2.0
// Maps a user's id to the name of a child key. tests/vectors/user-ids.json defines the mapping.
// The offline verifier uses this in browsers too.
import { sha256 } from "@noble/hashes/sha2";
import { bytes, checkedName, hex } from "./convert";
import { refuse, refusePromise } from "./options";

/** A string that is not empty, or an integer. 42, 42n and "42" are the same user. */
export type UserId = string | number | bigint;

const NAME_BYTES_MAX = 255;

function textOf(user: unknown): string {
  if (typeof user === "string" && user !== "") return user;
  if (typeof user === "bigint" || Number.isSafeInteger(user)) return `${user}`;
  refusePromise("user", user);
  refuse("user: must be a string that is not empty, a safe integer or a bigint");
}

function escaped(byte: number): string {
  const character = String.fromCharCode(byte);
  if (/[!-~]/.test(character) && !":#%".includes(character)) return character;
  return `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
}

const ESCAPED = Array.from({ length: 256 }, (_, byte) => escaped(byte));

export function userKey(name: string, user: unknown): string {
  if (typeof name === "string" && /[#@]/.test(name))
    refuse("name: with a user, must be the name of a key without # or @");
  checkedName(name);
  const raw = bytes("user", textOf(user));
  let key = `${name}#`;
  for (const byte of raw) {
    if (key.length > NAME_BYTES_MAX) break;
    key += ESCAPED[byte];
  }
  if (key.length <= NAME_BYTES_MAX) return key;
  return `${name}#%%${hex(sha256(raw)).slice(2)}`;
}

/** Returns false for a child key that userKey returns for no id. */
export function isOfAnId(key: string): boolean {
  const [name = "", context = ""] = key.split("#");
  try {
    return (
      /^([^%]*|%%[0-9a-f]{64})$/.test(context) || userKey(name, decodeURIComponent(context)) === key
    );
  } catch {
    return false; // An escape is malformed.
  }
}
