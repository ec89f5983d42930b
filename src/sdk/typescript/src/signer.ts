// SPDX-License-Identifier: Apache-2.0
// Signers: one version of a named key, whose public key is checked with every signature.
import type { CallOptions } from "./channel";
import { type Bytes, type Data, own } from "./convert";
import { KmsError, keyChanged } from "./errors";
import type { KeyType, PublicKey, Signature } from "./keys";
import { checkOptions, refuse } from "./options";
import type { SchnorrMethods } from "./schnorr";

export interface SignerSignOptions extends CallOptions {
  /** For p256: the data is the message's SHA-256 digest. */
  isDigest?: boolean;
}

export interface SignOptions extends SignerSignOptions {
  /** By default the application file's current version, or else the newest. */
  version?: number;
}

/** One version of a signing key. Client.signer returns a Signer that also has SchnorrMethods. */
export interface Signer {
  /** The pinned version and public key. */
  readonly publicKey: Readonly<PublicKey>;
  /** The version in decimal, for a JWT's header. Client.jwks uses the same ids. */
  readonly kid: string;
  /** As Client.sign. Throws KeyChangedError if the node signed with another key than the pinned key. */
  sign(data: Data, options?: SignerSignOptions): Promise<Bytes>;
}

/** The result of Client.wallet. Pass it to kmsAccount for viem, or to KmsSigner for ethers. */
export interface Wallet extends Signer, SchnorrMethods {
  /** The Ethereum address of a secp256k1 key, otherwise empty. */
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

export function pin(
  key: PublicKey,
  expected: Uint8Array | undefined,
  sign: (data: Data, options: SignOptions) => Promise<Signature>,
): Signer {
  const { version, type } = key;
  const raw = own(key.raw);
  const { signatureBytes } = schemeOf(key);
  if (expected && !raw.equals(expected)) throw keyChanged(key);
  return {
    publicKey: Object.freeze(key),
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

export function checkEthereumSigner(signer: Signer): void {
  if (signer?.publicKey?.type !== "secp256k1")
    refuse("signer: an Ethereum account needs a key of the type secp256k1");
}
