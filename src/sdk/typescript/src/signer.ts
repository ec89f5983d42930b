// SPDX-License-Identifier: Apache-2.0
// Signers: one version of a named key, whose public key is checked with every signature.
import type { CallOptions } from "./channel";
import { type Bytes, type Data, hex, own } from "./convert";
import { KmsError, keyChanged } from "./errors";
import type { KeyType, PublicKey, Signature } from "./keys";
import { checkOptions, refuse, refusePromise } from "./options";
import type { SchnorrMethods } from "./schnorr";

export interface SignerSignOptions extends CallOptions {
  /** For p256: the data is the message's SHA-256 digest. */
  isDigest?: boolean;
}

export interface SignOptions extends SignerSignOptions {
  /** By default the application file's current version, or else the newest. */
  version?: number;
}

/** One version of a signing key. Client.signer returns a Signer that also has SchnorrMethods and ExportMethod. */
export interface Signer {
  /** The pinned version and public key. */
  readonly publicKey: Readonly<PublicKey>;
  /** The version in decimal, for a JWT's header. Client.jwks uses the same ids. */
  readonly kid: string;
  /** As Client.sign. Throws KeyChangedError if the node signed with another key than the pinned key. */
  sign(data: Data, options?: SignerSignOptions): Promise<Bytes>;
}

export interface ExportMethod {
  /**
   * Returns the private key as a binary age file. Only a key under ".export/" allows that. The
   * recipient ("age1...") gets the wallet for good, so check first that it is the user's.
   */
  export(recipient: string, options?: CallOptions): Promise<Bytes>;
}

/** The result of Client.wallet. Pass it to kmsAccount for viem, or to KmsSigner for ethers. */
export interface Wallet extends Signer, SchnorrMethods, ExportMethod {
  /** The Ethereum address of a secp256k1 key, the Solana address of an ed25519 key, otherwise empty. */
  readonly address: string;
}

/** `alg` is the algorithm's name in a JWT. */
type Scheme = { alg: string; signatureBytes: number };

const SCHEMES: Partial<Record<KeyType, Scheme>> = {
  secp256k1: { alg: "ES256K", signatureBytes: 65 },
  ed25519: { alg: "EdDSA", signatureBytes: 64 },
  p256: { alg: "ES256", signatureBytes: 64 },
};

/** Throws FAILED_PRECONDITION for a key that cannot sign. */
export function schemeOf({ name, type }: { name: string; type: KeyType }): Scheme {
  const scheme = SCHEMES[type];
  if (scheme) return scheme;
  const message = `the key "${name}" has the type ${type}, which cannot sign`;
  throw new KmsError("FAILED_PRECONDITION", message);
}

/** A frozen key that can sign, with a copy of its bytes that the application cannot change. */
export interface PinnedKey {
  readonly key: Readonly<PublicKey>;
  readonly raw: Bytes;
}

export function pinnedKey(key: PublicKey, expected?: Uint8Array): PinnedKey {
  schemeOf(key);
  if (expected && !key.raw.equals(expected)) throw keyChanged(key);
  return { key: Object.freeze(key), raw: own(key.raw) };
}

export function pin(
  { key, raw }: PinnedKey,
  sign: (data: Data, options: SignOptions) => Promise<Signature>,
): Signer {
  const { version, type } = key;
  const { signatureBytes } = schemeOf(key);
  return {
    publicKey: key,
    kid: `${version}`,
    async sign(data, options = {}) {
      checkOptions(options, "isDigest");
      const signed = await sign(data, { ...options, version });
      if (!raw.equals(signed.publicKey) || signed.version !== version || signed.type !== type)
        throw keyChanged(key);
      if (signed.signature.length !== signatureBytes)
        throw new KmsError("INTERNAL", "the node's signature has the wrong length");
      return signed.signature;
    },
  };
}

type Hex = `0x${string}`;

// Hashing the key again would cost more than the rest of opening a known wallet.
const ACCOUNTS = new WeakMap<object, { publicKey: Hex; address: Hex }>();

/** Checks an Ethereum adapter's argument. `addressOf` is its library's function. */
export function ethereumAccountOf(signer: Signer, addressOf: (publicKey: Hex) => string) {
  refusePromise("signer", signer);
  const key = signer?.publicKey;
  if (!key?.type) refuse("signer: must be the result of wallet() or signer()");
  if (key.type !== "secp256k1")
    refuse(`signer: an Ethereum account needs a key of the type secp256k1, not ${key.type}`);
  let account = ACCOUNTS.get(key);
  if (!account) {
    const publicKey = hex(key.raw);
    account = { publicKey, address: addressOf(publicKey) as Hex };
    ACCOUNTS.set(key, account);
  }
  return account;
}
