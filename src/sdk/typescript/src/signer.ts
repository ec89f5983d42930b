// SPDX-License-Identifier: Apache-2.0
// Signers: one version of a named key, whose public key is checked with every signature.
import type { CallOptions } from "./channel";
import { type Data, own } from "./convert";
import { KeyChangedError, KmsError } from "./errors";
import type { KeyType, PublicKey, Signature } from "./keys";
import { checkOptions, refuse } from "./options";

export interface SignerSignOptions extends CallOptions {
  /** For p256: the data is the message's SHA-256 digest. */
  isDigest?: boolean;
}

export interface SignOptions extends SignerSignOptions {
  /** The newest by default. */
  version?: number;
}

/** The result of Client.signer. */
export interface Signer {
  /** The pinned version and public key. */
  readonly publicKey: Readonly<PublicKey>;
  /** As Client.sign. Throws KeyChangedError if the node signed with another key than the pinned key. */
  sign(data: Data, options?: SignerSignOptions): Promise<Buffer>;
}

const SIGNATURE_BYTES: Partial<Record<KeyType, number>> = { secp256k1: 65, ed25519: 64, p256: 64 };

export function pin(
  key: PublicKey,
  expected: Uint8Array | undefined,
  sign: (data: Data, options: SignOptions) => Promise<Signature>,
): Signer {
  const { name, version, type } = key;
  const raw = own(key.raw);
  const changed = () =>
    new KeyChangedError(
      `version ${version} of the key "${name}" does not have the expected public key: check the app id, and that the cluster has its original master secret`,
    );
  if (!SIGNATURE_BYTES[type]) {
    const message = `the key "${name}" has the type ${type}, which cannot sign`;
    throw new KmsError("FAILED_PRECONDITION", message);
  }
  if (expected && !raw.equals(expected)) throw changed();
  return {
    publicKey: Object.freeze(key),
    async sign(data, options = {}) {
      checkOptions(options, "isDigest");
      const signed = await sign(data, { ...options, version });
      if (!raw.equals(signed.publicKey) || signed.version !== version || signed.type !== type)
        throw changed();
      if (signed.signature.length !== SIGNATURE_BYTES[type])
        throw new KmsError("INTERNAL", "the node's signature has the wrong length");
      return signed.signature;
    },
  };
}

export function checkEthereumSigner(signer: Signer): void {
  if (signer?.publicKey?.type !== "secp256k1")
    refuse("signer: an Ethereum account needs a key of the type secp256k1");
}
