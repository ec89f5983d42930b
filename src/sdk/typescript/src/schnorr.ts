// SPDX-License-Identifier: Apache-2.0
// BIP 340 signers. Each fixes a key's version and its tweak, so that every signature fits the public
// key or address that it shows. The node computes keys and addresses.
import { createHash } from "node:crypto";
import type { CallOptions } from "./channel";
import { type Bytes, isUint8Array, own } from "./convert";
import { KmsError, keyChanged } from "./errors";
import type { BitcoinNetwork, SchnorrKey, SchnorrSignature } from "./keys";
import { checkOptions, refuse } from "./options";
import type { PinnedKey } from "./signer";

export interface TaprootOptions extends CallOptions {
  /** The Merkle root of the output's scripts, 32 bytes. Omit it for an output without scripts (BIP 86). */
  scriptRoot?: Uint8Array;
}

export interface SchnorrOptions extends TaprootOptions {
  /** Use the Taproot output key of BIP 341, in place of the key itself. scriptRoot needs this. */
  taproot?: boolean;
  /** By default the application file's current version, or else the newest. */
  version?: number;
}

export interface SchnorrKeyOptions extends SchnorrOptions {
  /** Of the address; "mainnet" by default. */
  network?: BitcoinNetwork;
}

/** The result of a signer's schnorr(). It is also a signer for bitcoinjs-lib's Psbt.signInputAsync. */
export interface SchnorrSigner {
  /** The 32 bytes that verify the signatures: a Nostr public key, or a Taproot output key. */
  readonly xOnlyKey: Bytes;
  /**
   * Signs 32 bytes, and returns 64. Throws KeyChangedError if the node signed with another key. The
   * boolean is in bitcoinjs-lib's type for ECDSA, and is refused.
   */
  sign(digest: Uint8Array, options?: CallOptions | boolean): Promise<Bytes>;
  /** bitcoinjs-lib's name for xOnlyKey. */
  readonly publicKey: Bytes;
  /** bitcoinjs-lib's name for sign. */
  signSchnorr(digest: Uint8Array): Promise<Bytes>;
}

/** The result of a signer's taproot(). It signs the signature hash of a key path spend. */
export interface TaprootSigner extends SchnorrSigner {
  /** The address whose funds this signer can spend. */
  readonly address: string;
  /** The scriptPubKey of that address. */
  readonly outputScript: Bytes;
  /** The x-only key before the tweak, for a PSBT or a control block. */
  readonly internalKey: Bytes;
  /** The parity of the output key, for the control block of a script path. */
  readonly hasOddY: boolean;
}

export interface NostrTemplate {
  kind: number;
  created_at: number;
  tags: string[][];
  content: string;
}

export interface NostrEvent extends NostrTemplate {
  pubkey: string;
  id: string;
  sig: string;
}

/** The result of a signer's nostr(): the Signer of nostr-tools and NIP-07, without encryption. */
export interface NostrSigner {
  /** The x-only key in hex. */
  getPublicKey(): Promise<string>;
  /** The type parameter lets the result stand for a library's own type of a signed event. */
  signEvent<E extends NostrEvent = NostrEvent>(
    template: NostrTemplate,
    options?: CallOptions,
  ): Promise<E>;
}

/** Each needs a key of the type secp256k1. */
export interface SchnorrMethods {
  /** Returns the Taproot address of the pinned version, with the signer that spends from it. */
  taproot(network: BitcoinNetwork, options?: TaprootOptions): Promise<TaprootSigner>;
  /** Returns a BIP 340 signer of the untweaked key, for example for a Taproot script path. */
  schnorr(): SchnorrSigner;
  /** Returns a signer of Nostr events, with the untweaked key. */
  nostr(): NostrSigner;
}

/** The client's calls with one key. */
export interface SchnorrCalls {
  getKey(options: SchnorrKeyOptions): Promise<SchnorrKey>;
  sign(digest: Uint8Array, options: SchnorrOptions): Promise<SchnorrSignature>;
}

const SIGNATURE_BYTES = 64;
const KEY_BYTES = 32;
const WITNESS_V1 = [0x51, 0x20]; // OP_1, and a push of 32 bytes.

export function bytes32(name: string, value: unknown): Uint8Array {
  if (isUint8Array(value) && value.length === 32) return value;
  refuse(`${name}: must be a Uint8Array of 32 bytes`);
}

function isTemplate(t: NostrTemplate): boolean {
  const isTag = (tag: unknown) => Array.isArray(tag) && tag.every((s) => typeof s === "string");
  return (
    Number.isSafeInteger(t?.kind) &&
    Number.isSafeInteger(t.created_at) &&
    typeof t.content === "string" &&
    Array.isArray(t.tags) &&
    t.tags.every(isTag)
  );
}

function nostrSigner(signer: SchnorrSigner): NostrSigner {
  const pubkey = signer.xOnlyKey.toString("hex");
  return {
    getPublicKey: async () => pubkey,
    async signEvent<E>(template: NostrTemplate, options: CallOptions = {}) {
      if (!isTemplate(template))
        refuse("event: needs the integers kind and created_at, tags of strings, and content");
      const { kind, created_at, content } = template;
      const tags = template.tags.map((tag) => [...tag]);
      const serialized = JSON.stringify([0, pubkey, created_at, kind, tags, content]); // NIP-01.
      const id = createHash("sha256").update(serialized).digest();
      const sig = (await signer.sign(id, options)).toString("hex");
      return { kind, created_at, tags, content, pubkey, id: id.toString("hex"), sig } as E;
    },
  };
}

export function schnorrMethods({ key, raw }: PinnedKey, calls: SchnorrCalls): SchnorrMethods {
  const { version } = key;

  function internalKey(): Bytes {
    if (key.type === "secp256k1") return own(raw.subarray(1, 1 + KEY_BYTES));
    refuse("signer: Schnorr signatures need a key of the type secp256k1");
  }

  function checkPinned(response: SchnorrKey | SchnorrSignature): void {
    if (!raw.equals(response.publicKey) || response.version !== version) throw keyChanged(key);
  }

  function signerOf(xOnlyKey: Bytes, tweak: SchnorrOptions): SchnorrSigner {
    async function sign(digest: Uint8Array, options: CallOptions | boolean = {}) {
      if (typeof options === "boolean") refuse("signer: makes no ECDSA signatures");
      checkOptions(options);
      const signed = await calls.sign(digest, { ...options, ...tweak, version });
      checkPinned(signed);
      if (!xOnlyKey.equals(signed.xOnlyKey)) throw keyChanged(key);
      if (signed.signature.length !== SIGNATURE_BYTES)
        throw new KmsError("INTERNAL", "the node's signature has the wrong length");
      return signed.signature;
    }
    const signSchnorr = (digest: Uint8Array) => sign(digest);
    return { xOnlyKey: own(xOnlyKey), publicKey: own(xOnlyKey), sign, signSchnorr };
  }

  const schnorr = () => signerOf(internalKey(), { taproot: false, scriptRoot: undefined });
  return {
    schnorr,
    nostr: () => nostrSigner(schnorr()),
    async taproot(network, options = {}) {
      checkOptions(options, "scriptRoot");
      if (network === undefined) refuse('network: is required, for example "mainnet"');
      const internal = internalKey();
      const given = options.scriptRoot;
      const scriptRoot = given === undefined ? given : own(bytes32("scriptRoot", given));
      const tweak = { taproot: true, scriptRoot };
      const output = await calls.getKey({ ...options, ...tweak, network, version });
      checkPinned(output);
      if (output.xOnlyKey.length !== KEY_BYTES || !output.address)
        throw new KmsError("INTERNAL", "the node's response has no Taproot output");
      return {
        ...signerOf(output.xOnlyKey, tweak),
        address: output.address,
        outputScript: own(Uint8Array.of(...WITNESS_V1, ...output.xOnlyKey)),
        internalKey: internal,
        hasOddY: output.hasOddY,
      };
    },
  };
}
