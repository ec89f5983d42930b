// SPDX-License-Identifier: Apache-2.0
// Checks and converts the arguments and results of calls. The offline verifier uses this in browsers too.
import { refuse, refusePromise } from "./options";

/** A string is encoded as UTF-8. */
export type Data = Uint8Array | string;

/** A Buffer. From TypeScript 5.7 on, this is Buffer<ArrayBuffer>, which Web Crypto and fetch require. */
export type Bytes = ReturnType<typeof Buffer.alloc>;

const UTF8 = new TextEncoder();
const SHORT_TEXT_MAX = 64; // V8 keeps an array of this size on its heap, where allocation is cheap.
const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

/** Unlike instanceof, this accepts arrays of another vm context. */
export function isUint8Array(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && (value as Uint8Array)[Symbol.toStringTag] === "Uint8Array";
}

/** Several times faster than TextEncoder, for the usual keys. */
function shortAscii(text: string): Uint8Array | undefined {
  if (text.length > SHORT_TEXT_MAX) return undefined;
  const encoded = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code > 0x7f) return undefined;
    encoded[at] = code;
  }
  return encoded;
}

export function bytes(name: string, data: Data): Uint8Array {
  if (isUint8Array(data)) return data;
  // Encoding turns every lone surrogate into U+FFFD, so different paths would yield the same key.
  if (typeof data !== "string" || /\p{Surrogate}/u.test(data)) {
    refusePromise(name, data);
    refuse(`${name}: must be a Uint8Array or a well-formed string`);
  }
  return shortAscii(data) ?? UTF8.encode(data);
}

/** Returns an unpooled copy. The .buffer of a pooled Buffer would expose other secrets. */
export function own(data: Uint8Array): Bytes {
  const copy = new Uint8Array(data);
  return globalThis.Buffer?.from(copy.buffer) ?? copy; // Browsers have no Buffer.
}

/** Makes JSON.stringify write the result's bigints as decimal strings, instead of throwing. */
export function withJson<T extends object>(result: T): T {
  const member = ([name, v]: [string, unknown]) => [name, typeof v === "bigint" ? `${v}` : v];
  const value = () => Object.fromEntries(Object.entries(result).map(member));
  return Object.defineProperty(result, "toJSON", { value, writable: true });
}

export function choice<K extends string, T>(name: string, choices: Record<K, T>, word: K): T {
  if (Object.hasOwn(choices, word)) return choices[word];
  refuse(`${name}: must be one of ${Object.keys(choices).join(", ")}`);
}

export function flag(name: string, value: unknown = false): boolean {
  if (typeof value === "boolean") return value;
  refuse(`${name}: must be true or false`);
}

export function hex(data: Uint8Array): `0x${string}` {
  let digits = "";
  for (const byte of data) digits += HEX[byte];
  return `0x${digits}`;
}

export function uint32(name: string, value: unknown): number {
  if (typeof value === "number" && value >>> 0 === value) return value;
  refuse(`${name}: must be an unsigned 32-bit integer`);
}

export function uint64(name: string, value: unknown): bigint {
  const wide = Number.isSafeInteger(value) ? BigInt(value as number) : value;
  if (typeof wide === "bigint" && BigInt.asUintN(64, wide) === wide) return wide;
  refuse(`${name}: must be an unsigned 64-bit integer`);
}

/** Checks the name of a named key, a child key or a secret. */
export function checkedName(name: unknown): string {
  // The agent would cut a name at a NUL, and so use another key. The message omits the name, which
  // may be a plaintext in the wrong position.
  if (
    typeof name === "string" &&
    /^(\w[\w./-]{0,127}|\.(ex|im)port\/\w[\w./-]{0,119})(#|$)/.test(name)
  ) {
    if (name.length <= 255 && /^[^#]+(#[!"$-9;-~]+)?$/.test(name)) return name;
    refuse(
      "name: a child key is NAME#CONTEXT, with at most 255 bytes; the context has printable ASCII characters except space, : and #",
    );
  }
  refuse(
    "name: must be 1 to 128 characters from A-Z a-z 0-9 . _ - / and start with a letter, a digit or _",
  );
}

/** Also accepts @GENERATION and @0xPUBLIC_KEY before any #. The node decides which calls do. */
export function requestName(name: string): string {
  const selector = /^([^#@]*)@[0-9a-fA-Fx]{1,132}(\/[a-z0-9-]{1,16})?(?=#|$)/;
  checkedName(typeof name === "string" ? name.replace(selector, "$1") : name);
  return name;
}
