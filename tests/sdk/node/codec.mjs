// SPDX-License-Identifier: Apache-2.0
// Compares the SDK's codec with protobuf-es, for every message of the package.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";

const require = createRequire(import.meta.url);
const { ScalarType, create, fromBinary, toBinary } = require("@bufbuild/protobuf");
const { decode, encode } = require("./node_modules/novakms/dist/codec.js");
const { GetResponseSchema, GetLatestResponseSchema } = require("novakms/v1/kms_pb");

const SCHEMAS = readdirSync("node_modules/novakms/dist/v1")
  .filter((file) => file.endsWith(".js"))
  .flatMap((file) => Object.values(require(`novakms/v1/${file.slice(0, -3)}`)))
  .filter((exported) => exported.kind === "message");

let seed = 1;
function pick(choices) {
  seed = (seed * 48271) % 0x7fffffff;
  return choices[seed % choices.length];
}

const edges = (bits) => bits.flatMap((n) => [(1n << n) - 1n, 1n << (n - 1n), 1n << (n - 2n)]);
const WIDE = [0n, 1n, ...edges([7n, 8n, 15n, 28n, 29n, 32n, 33n, 36n, 53n, 54n, 63n, 64n])];
const SIZES = [0, 1, 16, 124, 125, 126, 127, 128, 16_380, 16_381, 16_384, 40_000];
const VALUES = {
  [ScalarType.BOOL]: [false, true],
  [ScalarType.UINT32]: WIDE.filter((n) => n < 1n << 32n).map(Number),
  [ScalarType.UINT64]: WIDE,
  [ScalarType.FIXED64]: WIDE,
  [ScalarType.STRING]: ["", "a", "\0«🔑»", "é".repeat(64)],
  [ScalarType.BYTES]: SIZES.map((length) => Uint8Array.from({ length }, (_, n) => n % 251)),
};

function sampleValue(field) {
  if (field.message) return sample(field.message);
  return pick(field.enum ? [0, 1, 2, 999] : VALUES[field.scalar]);
}

function sample(schema) {
  const fields = {};
  for (const member of schema.members) {
    if (pick([true, false, false, false])) continue;
    if (member.kind === "oneof") {
      const field = pick(member.fields);
      fields[member.localName] = { case: field.localName, value: sampleValue(field) };
    } else if (member.fieldKind === "list") {
      fields[member.localName] = Array.from({ length: pick([0, 1, 3]) }, () => sampleValue(member));
    } else {
      fields[member.localName] = sampleValue(member);
    }
  }
  return fields;
}

const expected = (schema, bytes) =>
  fromBinary(schema, new Uint8Array(bytes), { readUnknownFields: false });

function assertDecodes(schema, bytes) {
  const padded = Buffer.concat([Buffer.of(0xff), bytes, Buffer.of(0xff)]);
  const message = decode(schema, padded, 1, padded.length - 1);
  assert.deepEqual(toBinary(schema, message), toBinary(schema, expected(schema, bytes)));
  for (const [name, value] of Object.entries(expected(schema, bytes)))
    if (typeof value !== "object") assert.equal(message[name], value, `${schema}.${name}`);
}

test("every message has protobuf-es's encoding", () => {
  assert.ok(SCHEMAS.length > 70);
  for (const schema of SCHEMAS) {
    const samples = [{}, ...Array.from({ length: 12 }, () => sample(schema))];
    const encodings = samples.map((fields) => encode(schema, fields)); // None may overwrite another.
    for (const [at, fields] of samples.entries()) {
      const bytes = toBinary(schema, create(schema, fields));
      assert.equal(Buffer.compare(encodings[at], bytes), 0, `${schema}`);
      assertDecodes(schema, bytes);
    }
  }
});

test("unknown fields are skipped, and a repeated message is merged", () => {
  const unknown = "f807ff01 f9070102030405060708 fa07020000 fd0701020304".replaceAll(" ", "");
  const schema = GetLatestResponseSchema;
  const parts = [{ hlc: 5n }, { writer: Uint8Array.of(1) }].map((version) =>
    encode(schema, { version }),
  );
  assertDecodes(schema, Buffer.concat([parts[0], Buffer.from(unknown, "hex"), parts[1]]));
});

test("malformed input is refused", () => {
  const tooLong = `f807${"ff".repeat(10)}01`;
  for (const hex of [
    "ff",
    "0a",
    "0a0200",
    "0801",
    "0000",
    "fb07",
    "f90700",
    "0affffffff0f",
    tooLong,
  ]) {
    const input = Buffer.from(`${hex}${"00".repeat(16)}`, "hex");
    assert.throws(() => decode(GetResponseSchema, input, 0, hex.length / 2), RangeError, hex);
  }
});

test("a field out of range leaves nothing behind", () => {
  const value = Uint8Array.of(7);
  assert.throws(() => encode(GetResponseSchema, { value, expiresUnixMs: -1n }), RangeError);
  assert.deepEqual([...encode(GetResponseSchema, { value })], [0x0a, 1, 7]);
});
