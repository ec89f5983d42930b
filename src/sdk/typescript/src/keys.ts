// SPDX-License-Identifier: Apache-2.0
// The results of calls with named keys and secrets.
import { type Bytes, hex, isUint8Array, own } from "./convert";
import { refuse, refusePromise } from "./options";
import { withStatement } from "./public_key";
import * as pb from "./v1/keys_pb";

export const KEY_TYPES = {
  "xaes-256-gcm": pb.KeyType.XAES_256_GCM,
  secp256k1: pb.KeyType.SECP256K1,
  ed25519: pb.KeyType.ED25519,
  p256: pb.KeyType.P256,
  age: pb.KeyType.AGE,
  "hmac-sha256": pb.KeyType.HMAC_SHA256,
};
export const NETWORKS = {
  mainnet: pb.BitcoinNetwork.MAINNET,
  testnet: pb.BitcoinNetwork.TESTNET,
  signet: pb.BitcoinNetwork.SIGNET,
  regtest: pb.BitcoinNetwork.REGTEST,
};
const CIPHERTEXT_BYTES_MIN = 49;

export type KeyType = "xaes-256-gcm" | "secp256k1" | "ed25519" | "p256" | "age" | "hmac-sha256";

export type BitcoinNetwork = "mainnet" | "testnet" | "signet" | "regtest";

export interface KeyInfo {
  name: string;
  type: KeyType;
  /** Anybody may read the key's public keys. */
  public: boolean;
  newestVersion: number;
  /** Lower versions are disabled. */
  lowestEnabledVersion: number;
  generation: number;
  created: Date;
  changed: Date;
}

export interface CreatedKey extends KeyInfo {
  /** False if the key existed, or if the agent had to retry. */
  isNew: boolean;
}

export interface DataKey {
  /** Not enumerable, so that it stays out of logs and JSON. */
  readonly plaintext: Bytes;
  ciphertext: Bytes;
  version: number;
}

export interface Signature {
  signature: Bytes;
  /** The version that signed. */
  version: number;
  type: KeyType;
  /** As PublicKey.raw. */
  publicKey: Bytes;
}

export interface SchnorrSignature {
  /** 64 bytes. */
  signature: Bytes;
  /** The version that signed. */
  version: number;
  /** As PublicKey.raw. */
  publicKey: Bytes;
  /** The 32 bytes that verify the signature. */
  xOnlyKey: Bytes;
}

export interface SchnorrKey {
  version: number;
  /** As PublicKey.raw. */
  publicKey: Bytes;
  /** The 32 bytes that verify the signatures. With `taproot`, the output key. */
  xOnlyKey: Bytes;
  hasOddY: boolean;
  /** Empty without `taproot`. */
  address: string;
}

export type Jwk = { crv: string; kty: string; x: string; y?: string };

/** The public key of one version of a named key, and the cluster's signature over these facts. */
export interface PublicKey {
  chainId: bigint;
  kmsRegistry: string;
  generation: number;
  appId: bigint;
  name: string;
  type: KeyType;
  version: number;
  /** An uncompressed SEC 1 point for secp256k1 and p256, otherwise 32 bytes. */
  raw: Bytes;
  signature: Bytes;
  pem: string;
  jwk: Jwk;
  /** Ethereum's address for secp256k1, Solana's for ed25519, the recipient for age, otherwise empty. */
  address: string;
  /** The signed statement as JSON, for "novakms/statement". Empty for an imported key. */
  statement: string;
}

export interface SecretInfo {
  name: string;
  /** The value's size in bytes. */
  size: number;
  /** The wallet that stored the secret: the owner or a delegate. */
  setBy: string;
  /** The application's owner at that time. */
  owner: string;
  setAt: Date;
}

export interface Secret extends SecretInfo {
  /** Not enumerable, so that it stays out of logs and JSON. */
  readonly value: Bytes;
}

/** Returns the key version that a ciphertext names, without a call. Only decryption proves it. */
export function ciphertextVersion(ciphertext: Uint8Array): number {
  refusePromise("ciphertext", ciphertext);
  if (!isUint8Array(ciphertext) || ciphertext.length < CIPHERTEXT_BYTES_MIN || ciphertext[0] !== 1)
    refuse("ciphertext: must be a result of encrypt, rewrap or generateDataKey");
  return new DataView(ciphertext.buffer, ciphertext.byteOffset).getUint32(5);
}

export function withHidden<T, K extends string>(visible: T, name: K, secret: Uint8Array) {
  return Object.defineProperty(visible, name, { value: own(secret) }) as T & Record<K, Bytes>;
}

export function keyTypeOf(type: pb.KeyType): KeyType {
  const known = Object.entries(KEY_TYPES).find(([, number]) => number === type);
  return (known?.[0] ?? "unknown") as KeyType; // A later node may have more types.
}

export function keyInfoOf(key?: pb.KeyInfo): KeyInfo {
  return {
    name: key?.name ?? "",
    type: keyTypeOf(key?.type ?? pb.KeyType.UNSPECIFIED),
    public: key?.isPublic ?? false,
    newestVersion: key?.newestVersion ?? 0,
    lowestEnabledVersion: key?.lowestEnabledVersion ?? 0,
    generation: key?.generation ?? 0,
    created: new Date(Number(key?.createdUnixMs ?? 0)),
    changed: new Date(Number(key?.changedUnixMs ?? 0)),
  };
}

export function secretInfoOf(secret?: pb.SecretInfo): SecretInfo {
  return {
    name: secret?.name ?? "",
    size: Number(secret?.valueBytes ?? 0),
    setBy: hex(secret?.setBy ?? new Uint8Array()),
    owner: hex(secret?.owner ?? new Uint8Array()),
    setAt: new Date(Number(secret?.setUnixMs ?? 0)),
  };
}

export function publicKeyOf(response: pb.GetPublicKeyResponse): PublicKey {
  const { chainId, generation, appId, name, version, pem, address } = response;
  return withStatement({
    chainId,
    kmsRegistry: hex(response.kmsRegistry),
    generation,
    appId,
    name,
    type: keyTypeOf(response.type),
    version,
    raw: own(response.publicKey),
    signature: own(response.signature),
    pem,
    jwk: JSON.parse(response.jwk || "{}"),
    address,
  });
}
