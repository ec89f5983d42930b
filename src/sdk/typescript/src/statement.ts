// SPDX-License-Identifier: Apache-2.0
// Verifies the cluster's statement that a public key belongs to an application. Needs no agent and no
// network, and runs in browsers. docs/reference/named-keys.md defines the format.
import { secp256k1 } from "@noble/curves/secp256k1";
import { keccak_256 } from "@noble/hashes/sha3";
import { concatBytes, hexToBytes } from "@noble/hashes/utils";
import { AppFile } from "./app_file";
import {
  type Bytes,
  type Data,
  bytes,
  checkedName,
  choice,
  hex,
  own,
  uint32,
  uint64,
} from "./convert";
import type { Jwk, PublicKey } from "./keys";
import { checkNames, refuse, warnOnce } from "./options";
import { withStatement } from "./public_key";
import { type UserId, isOfAnId, userKey } from "./users";

export interface Expected {
  /**
   * The address of the cluster's statement signer, or the signer of each accepted generation, as an
   * object or as "0=0x...,1=0x...". Never take it from the statement's sender.
   */
  signer: string | Readonly<Record<number, string>>;
  appId: bigint | number;
  name: string;
  /** The statement must be for this user's child of the key. */
  user?: UserId;
  /** By default the application file's current version, or else any. */
  version?: number;
}

export interface ExpectedOfApp extends Partial<Expected> {
  /**
   * An application file's content. It must declare the key, and supplies the defaults of signer and
   * appId. Never take it from the statement's sender.
   */
  app: Data;
  name: string;
}

const STATEMENT_BYTES_MAX = 16384;
const DOMAIN_TYPE =
  "EIP712Domain(string name,string version,uint256 chainId,address verifyingContract)";
const STATEMENT_TYPE =
  "PublicKey(uint32 generation,uint64 appId,string name,string keyType,uint32 version,bytes publicKey)";
// The raw key's length, JWK's name of the curve, and the DER that precedes the raw key in a
// SubjectPublicKeyInfo.
const FORMATS = {
  secp256k1: [65, "secp256k1", "3056301006072a8648ce3d020106052b8104000a034200"],
  p256: [65, "P-256", "3059301306072a8648ce3d020106082a8648ce3d030107034200"],
  ed25519: [32, "Ed25519", "302a300506032b6570032100"],
  age: [32, "X25519", "302a300506032b656e032100"],
} as const;
const BECH32_DIGITS = "qpzry9x8gf2tvdw0s3jn54khce6mua7l";
const BECH32_GENERATOR = [0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3];

/**
 * Returns the public key in a statement (JSON), if the signer signed it for this app id and name.
 * Otherwise throws INVALID_ARGUMENT. The result's pem, jwk and address are computed from the signed key.
 * In a browser, its raw and signature are plain Uint8Arrays.
 */
export function verifyStatement(statement: Data, expected: Expected | ExpectedOfApp): PublicKey {
  checkNames<Partial<ExpectedOfApp>>("expected", expected, [
    "signer",
    "appId",
    "name",
    "user",
    "version",
    "app",
  ]);
  const { app, user, signer, version = 0 }: Partial<ExpectedOfApp> = expected;
  const file = app === undefined ? undefined : new AppFile(bytes("app", app));
  const appId = uint64("appId", expected.appId ?? file?.appId());
  const name = "user" in expected ? userKey(expected.name, user) : checkedName(expected.name);
  const key = parse(bytes("statement", statement));
  const pinned =
    file && signer === undefined ? file.signer(key.generation) : pinOf(signer, key.generation);
  if (pinned === undefined) refuse(`signer: none is pinned for generation ${key.generation}`);
  if (recover(key) !== hex(fromHex("signer", pinned, 20)))
    refuse(`statement: it was altered, or not signed by ${pinned}`);
  if (key.appId !== appId || key.name !== name)
    refuse(`statement: it is not for the key "${name}" of app ${appId}`);
  if (uint32("version", version) !== 0 && version !== key.version)
    refuse(`statement: it is for version ${key.version}, not ${version}`);
  file?.check(key, version === 0);
  if (!isOfAnId(name))
    warnOnce(
      "name: no user id yields this context, so wallet() never opens this key. Pass the id as `user`",
    );
  return key;
}

function pinOf(signer: Expected["signer"] | undefined, generation: number): string | undefined {
  if (typeof signer !== "string") return signer?.[generation];
  if (!signer.includes("=")) return signer;
  const pins = new Map<number, string | undefined>();
  for (const text of signer.split(",")) {
    const pin = /^(\d{1,10})=(0x[0-9a-fA-F]{40})$/.exec(text);
    if (!pin || pins.has(Number(pin[1])))
      refuse("signer: a list must be like 0=0x...,1=0x..., with each generation once");
    pins.set(Number(pin[1]), pin[2]);
  }
  return pins.get(generation);
}

function fromHex(what: string, text: unknown, length: number): Bytes {
  if (typeof text !== "string" || !new RegExp(`^0x[0-9a-fA-F]{${2 * length}}$`).test(text))
    refuse(`${what}: must be 0x and ${2 * length} hex digits`);
  return own(hexToBytes(text.slice(2)));
}

/** Returns the object's members. Its unsigned integers are bigints: JSON.parse rounds those above 2^53. */
function members(statement: Uint8Array): Record<string, unknown> {
  try {
    if (statement.length <= STATEMENT_BYTES_MAX) {
      const text = new TextDecoder().decode(statement);
      const fields = JSON.parse(text);
      const quote = (token: string) => (token[0] === '"' ? token : `"${token}"`);
      const exact = JSON.parse(text.replace(/"(?:[^"\\]|\\.)*"|[-\d][-+.\deE]*/gs, quote));
      for (const name of Object.keys(fields)) {
        if (typeof fields[name] === "number")
          fields[name] = /^\d+$/.test(exact[name]) ? BigInt(exact[name]) : undefined;
      }
      if (typeof fields === "object" && !Array.isArray(fields)) return fields;
    }
  } catch {}
  refuse("statement: must be a JSON object of at most 16 KiB");
}

function parse(statement: Uint8Array): PublicKey {
  const fields = members(statement);
  const type = (typeof fields.type === "string" ? fields.type : "") as keyof typeof FORMATS;
  const [length, curve, derPrefix] = choice("type", FORMATS, type);
  const raw = fromHex("public_key", fields.public_key, length);
  if (length === 65 && raw[0] !== 4) refuse("public_key: must be an uncompressed point");
  const small = (name: string) =>
    uint32(name, typeof fields[name] === "bigint" ? Number(fields[name]) : undefined);
  return withStatement({
    chainId: uint64("chain_id", fields.chain_id),
    kmsRegistry: hex(fromHex("kms_registry", fields.kms_registry, 20)),
    generation: small("generation"),
    appId: uint64("app_id", fields.app_id),
    name: checkedName(fields.name),
    type,
    version: small("version"),
    raw,
    signature: fromHex("signature", fields.signature, 65),
    pem: pem(concatBytes(hexToBytes(derPrefix), raw)),
    jwk: jwk(curve, raw),
    address: type === "secp256k1" ? checksumAddress(raw) : type === "age" ? ageRecipient(raw) : "",
  });
}

/** EIP-712's hashStruct. The first member is the type. */
function hashStruct(...values: (bigint | Data)[]): Uint8Array {
  const word = (value: bigint) => hexToBytes(value.toString(16).padStart(64, "0"));
  return keccak_256(
    concatBytes(...values.map((v) => (typeof v === "bigint" ? word(v) : keccak_256(v)))),
  );
}

/** Returns the address that signed the statement. */
function recover(key: PublicKey): string | undefined {
  const recovery = Number(key.signature[64]) - 27;
  const s = BigInt(hex(key.signature.subarray(32, 64)));
  if (s > secp256k1.CURVE.n / 2n || (recovery !== 0 && recovery !== 1))
    refuse("signature: must have a low s, and a v of 27 or 28");
  const { chainId, kmsRegistry, generation, appId, name, type, version, raw } = key;
  const digest = keccak_256(
    concatBytes(
      Uint8Array.of(0x19, 0x01),
      hashStruct(DOMAIN_TYPE, "Nova KMS", "1", chainId, BigInt(kmsRegistry)),
      hashStruct(STATEMENT_TYPE, BigInt(generation), appId, name, type, BigInt(version), raw),
    ),
  );
  try {
    const signature = secp256k1.Signature.fromCompact(key.signature.subarray(0, 64));
    return address(signature.addRecoveryBit(recovery).recoverPublicKey(digest).toRawBytes(false));
  } catch {
    return undefined; // No key makes this signature.
  }
}

function address(point: Uint8Array): string {
  return hex(keccak_256(point.subarray(1)).subarray(12));
}

/** EIP-55. */
function checksumAddress(point: Uint8Array): string {
  const digits = address(point).slice(2);
  const hash = hex(keccak_256(digits)).slice(2);
  return `0x${digits.replace(/./g, (c, at) => (hash.charAt(at) >= "8" ? c.toUpperCase() : c))}`;
}

function base64(data: Uint8Array): string {
  return btoa(String.fromCharCode(...data));
}

function base64url(data: Uint8Array): string {
  return base64(data).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

function pem(der: Uint8Array): string {
  const lines = base64(der).replace(/.{1,64}/g, "$&\n");
  return `-----BEGIN PUBLIC KEY-----\n${lines}-----END PUBLIC KEY-----\n`;
}

function jwk(crv: string, raw: Uint8Array): Jwk {
  if (raw.length === 32) return { crv, kty: "OKP", x: base64url(raw) };
  return { crv, kty: "EC", x: base64url(raw.subarray(1, 33)), y: base64url(raw.subarray(33)) };
}

/** Bech32 (BIP 173) with the prefix "age". */
function ageRecipient(raw: Uint8Array): string {
  const groups = (number: bigint, length: number) =>
    Array.from({ length }, (_, at) => Number((number >> BigInt(5 * (length - 1 - at))) & 31n));
  const data = groups(BigInt(hex(raw)) << 4n, 52);
  const prefix = [...bytes("prefix", "age")];
  const expanded = [...prefix.map((c) => c >> 5), 0, ...prefix.map((c) => c & 31)];
  let checksum = 1;
  for (const value of [...expanded, ...data, 0, 0, 0, 0, 0, 0]) {
    const top = checksum >> 25;
    checksum = ((checksum & 0x1ffffff) << 5) ^ value;
    for (const [bit, term] of BECH32_GENERATOR.entries()) checksum ^= (top >> bit) & 1 ? term : 0;
  }
  const values = [...data, ...groups(BigInt(checksum ^ 1), 6)];
  return `age1${values.map((value) => BECH32_DIGITS[value]).join("")}`;
}
