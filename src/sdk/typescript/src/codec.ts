// SPDX-License-Identifier: Apache-2.0
// Encodes and decodes messages with tables that are compiled once from the generated descriptors.
// protobuf-es's own codec reflects on every field of every message, which costs more than the rest of
// a call. This one has only the field types that proto/ uses, and drops unknown fields.
import {
  type DescField,
  type DescMessage,
  type MessageInitShape,
  type MessageShape,
  ScalarType,
} from "@bufbuild/protobuf";

type Fields = Record<string, unknown>;
type Oneof = { case?: string; value?: unknown };

const [VARINT, FIXED64, DELIMITED, FIXED32] = [0, 1, 2, 5]; // The wire types.
const VARINT_BYTES_MAX = 10;
const SLAB_BYTES = 32 << 10;
const SLAB_SPARE_BYTES = 256; // For the small fields that follow a large one.
const NO_BYTES = new Uint8Array();

/**
 * Appends to a slab that consecutive results share, because an allocation costs more than a small
 * message. Node's own pool would expose secrets through the .buffer of unrelated Buffers.
 */
export class Writer {
  private slab = Buffer.allocUnsafeSlow(0);
  private start = 0;
  private end = 0;

  /** The number of bytes since the last take. */
  get length(): number {
    return this.end - this.start;
  }

  /** Returns the bytes since the last take. They are never overwritten. */
  take(): Uint8Array {
    const { slab, start, length } = this;
    this.start = this.end;
    if (slab.length > SLAB_BYTES) this.move(0); // Only the result keeps a large slab alive.
    return new Uint8Array(slab.buffer, slab.byteOffset + start, length);
  }

  /** Leaves room for `fill`, and returns its position. */
  gap(count: number): number {
    this.reserve(count);
    this.end += count;
    return this.length - count;
  }

  /** Writes a big-endian integer into a gap. */
  fill(at: number, count: number, value: number): void {
    this.slab.writeUIntBE(value, this.start + at, count);
  }

  raw(bytes: Uint8Array): void {
    this.reserve(bytes.length);
    this.slab.set(bytes, this.end);
    this.end += bytes.length;
  }

  uint32(value: number): void {
    if (value >>> 0 !== value) throw new RangeError("a field is not an unsigned 32-bit integer");
    this.reserve(VARINT_BYTES_MAX);
    this.end = this.varintAt(this.end, value);
  }

  uint64(value: bigint): void {
    if (BigInt.asUintN(64, value) !== value)
      throw new RangeError("a field is not an unsigned 64-bit integer");
    this.reserve(VARINT_BYTES_MAX);
    let rest = value;
    for (; rest > 0xffffffffn; rest >>= 7n) this.slab[this.end++] = Number(rest & 0x7fn) | 0x80;
    this.end = this.varintAt(this.end, Number(rest));
  }

  fixed64(value: bigint): void {
    this.reserve(8);
    this.end = this.slab.writeBigUInt64LE(value, this.end);
  }

  string(value: string): void {
    const count = Buffer.byteLength(value);
    this.uint32(count);
    this.reserve(count);
    this.end += this.slab.write(value, this.end, count);
  }

  message<D extends DescMessage>(desc: D, fields: MessageInitShape<D>): void {
    this.fields(tableOf(desc), fields);
  }

  /** Writes a message after its length. It moves if that needs more than one byte. */
  nested(table: Table, fields: Fields): void {
    const at = this.gap(1);
    this.fields(table, fields);
    const count = this.length - at - 1;
    if (count > 0x7f) {
      const extra = Math.floor((31 - Math.clz32(count)) / 7);
      this.gap(extra);
      this.slab.copyWithin(this.end - count, this.end - count - extra, this.end - extra);
    }
    this.varintAt(this.start + at, count);
  }

  private fields(table: Table, fields: Fields): void {
    for (const field of table.fields) {
      const value = fields[field.property];
      if (!value) continue;
      if (field.isList) {
        for (const item of value as unknown[]) this.field(field, item);
      } else if (field.oneofCase) {
        if ((value as Oneof).case === field.oneofCase) this.field(field, (value as Oneof).value);
      } else if (field.type !== BYTES || (value as Uint8Array).length > 0) {
        this.field(field, value);
      }
    }
  }

  private field({ tag, type }: Field, value: unknown): void {
    this.uint32(tag);
    type.write(this, value as never);
  }

  private varintAt(start: number, value: number): number {
    let at = start;
    let rest = value;
    for (; rest > 0x7f; rest >>>= 7) this.slab[at++] = rest | 0x80;
    this.slab[at] = rest;
    return at + 1;
  }

  private reserve(count: number): void {
    if (this.end + count > this.slab.length) this.move(2 * this.length + count + SLAB_SPARE_BYTES);
  }

  private move(capacity: number): void {
    const slab = Buffer.allocUnsafeSlow(Math.max(capacity, SLAB_BYTES));
    this.end = this.slab.copy(slab, 0, this.start, this.end);
    this.start = 0;
    this.slab = slab;
  }
}

class Reader {
  constructor(
    private readonly input: Buffer,
    private at: number,
    private end: number,
  ) {}

  /** Returns the low 32 bits of a varint. */
  uint32(): number {
    let value = 0;
    for (let shift = 0; shift < 7 * VARINT_BYTES_MAX; shift += 7) {
      const byte = this.input[this.advance(1)] as number;
      if (shift < 32) value |= (byte & 0x7f) << shift;
      if (byte < 0x80) return value >>> 0;
    }
    throw new RangeError("a varint is too long");
  }

  uint64(): bigint {
    const start = this.at;
    const low = this.uint32();
    if (this.at - start <= 4) return BigInt(low);
    let value = 0n;
    for (let at = this.at - 1; at >= start; at--)
      value = (value << 7n) | BigInt((this.input[at] as number) & 0x7f);
    return BigInt.asUintN(64, value);
  }

  fixed64(): bigint {
    return this.input.readBigUInt64LE(this.advance(8));
  }

  bytes(): Uint8Array {
    const count = this.uint32();
    return new Uint8Array(this.input.buffer, this.input.byteOffset + this.advance(count), count);
  }

  string(): string {
    const start = this.advance(this.uint32());
    return this.input.toString("utf8", start, this.at);
  }

  nested(table: Table, earlier?: Fields): Fields {
    const outerEnd = this.end;
    const start = this.advance(this.uint32());
    this.end = this.at;
    this.at = start;
    const message = this.message(table, earlier);
    this.end = outerEnd;
    return message;
  }

  message(table: Table, message = emptyMessage(table)): Fields {
    while (this.at < this.end) {
      const tag = this.uint32();
      const field = table.byNumber[tag >>> 3];
      if (!field) {
        this.skip(tag);
        continue;
      }
      if (tag !== field.tag) throw new RangeError("a field has the wrong wire type");
      const { property, oneofCase, type } = field;
      if (field.isList) (message[property] as unknown[]).push(type.read(this));
      else if (oneofCase) message[property] = { case: oneofCase, value: type.read(this) };
      else message[property] = type.read(this, message[property] as Fields);
    }
    return message;
  }

  private skip(tag: number): void {
    if (tag >>> 3 === 0) throw new RangeError("a field has the number 0");
    const wireType = tag & 7;
    if (wireType === VARINT) this.uint32();
    else if (wireType === FIXED64) this.advance(8);
    else if (wireType === DELIMITED) this.advance(this.uint32());
    else if (wireType === FIXED32) this.advance(4);
    else throw new RangeError("a field has an unknown wire type");
  }

  /** Returns the position before the step. */
  private advance(count: number): number {
    if (count > this.end - this.at) throw new RangeError("a message is truncated");
    this.at += count;
    return this.at - count;
  }
}

interface FieldType {
  wireType: number;
  zero?: unknown;
  write(writer: Writer, value: never): void;
  /** A message that occurs twice is merged into the earlier one. */
  read(reader: Reader, earlier?: Fields): unknown;
}

interface Field {
  /** In the message's object. The members of a oneof share one. */
  property: string;
  oneofCase?: string;
  isList: boolean;
  tag: number;
  type: FieldType;
}

interface Table {
  fields: Field[];
  byNumber: Field[];
  lists: string[];
  defaults: Fields;
}

const BYTES: FieldType = {
  wireType: DELIMITED,
  zero: NO_BYTES,
  write(writer, value: Uint8Array) {
    writer.uint32(value.length);
    writer.raw(value);
  },
  read: (reader) => reader.bytes(),
};

const ENUM: FieldType = {
  wireType: VARINT,
  zero: 0,
  write: (writer, value) => writer.uint32(value), // proto/ has no negative values.
  read: (reader) => reader.uint32() | 0,
};

const SCALARS: Partial<Record<ScalarType, FieldType>> = {
  [ScalarType.BYTES]: BYTES,
  [ScalarType.BOOL]: {
    wireType: VARINT,
    zero: false,
    write: (writer, value) => writer.uint32(value ? 1 : 0),
    read: (reader) => reader.uint32() !== 0,
  },
  [ScalarType.UINT32]: {
    wireType: VARINT,
    zero: 0,
    write: (writer, value) => writer.uint32(value),
    read: (reader) => reader.uint32(),
  },
  [ScalarType.UINT64]: {
    wireType: VARINT,
    zero: 0n,
    write: (writer, value) => writer.uint64(value),
    read: (reader) => reader.uint64(),
  },
  [ScalarType.FIXED64]: {
    wireType: FIXED64,
    zero: 0n,
    write: (writer, value) => writer.fixed64(value),
    read: (reader) => reader.fixed64(),
  },
  [ScalarType.STRING]: {
    wireType: DELIMITED,
    zero: "",
    write: (writer, value) => writer.string(value),
    read: (reader) => reader.string(),
  },
};

function typeOf(field: DescField): FieldType | undefined {
  if (field.fieldKind === "map" || field.proto.proto3Optional) return undefined;
  if (field.fieldKind === "list" && field.packed) return undefined;
  if (field.enum) return ENUM;
  if (!field.message) return SCALARS[field.scalar];
  const table = tableOf(field.message); // proto/ has no recursive messages.
  return {
    wireType: DELIMITED,
    write: (writer, value) => writer.nested(table, value),
    read: (reader, earlier) => reader.nested(table, earlier),
  };
}

function compile(desc: DescMessage): Table {
  const table: Table = { fields: [], byNumber: [], lists: [], defaults: {} };
  const defaults: [string, unknown][] = [["$typeName", desc.typeName]];
  for (const described of [...desc.fields].sort((a, b) => a.number - b.number)) {
    const type = typeOf(described);
    if (!type) throw new TypeError(`the codec does not support ${described}`);
    const { oneof, localName, number } = described;
    const field = {
      property: oneof?.localName ?? localName,
      oneofCase: oneof && localName,
      isList: described.fieldKind === "list",
      tag: (number << 3) | type.wireType,
      type,
    };
    table.fields.push(field);
    table.byNumber[number] = field;
    if (field.isList) table.lists.push(localName);
    defaults.push([field.property, oneof ? Object.freeze({ case: undefined }) : type.zero]);
  }
  table.defaults = Object.fromEntries(defaults);
  return table;
}

const TABLES = new Map<DescMessage, Table>();

function tableOf(desc: DescMessage): Table {
  let table = TABLES.get(desc);
  if (!table) {
    table = compile(desc);
    TABLES.set(desc, table);
  }
  return table;
}

function emptyMessage({ defaults, lists }: Table): Fields {
  const message = { ...defaults };
  for (const property of lists) message[property] = [];
  return message;
}

const WRITER = new Writer();

/** The result shares its .buffer with other messages, so it must not reach the application. */
export function encode<D extends DescMessage>(desc: D, fields: MessageInitShape<D>): Uint8Array {
  try {
    WRITER.message(desc, fields);
  } catch (error) {
    WRITER.take();
    throw error;
  }
  return WRITER.take();
}

/** Throws if the input is malformed. The result's bytes fields are views of the input. */
export function decode<D extends DescMessage>(
  desc: D,
  input: Buffer,
  start = 0,
  end = input.length,
): MessageShape<D> {
  return new Reader(input, start, end).message(tableOf(desc)) as MessageShape<D>;
}
