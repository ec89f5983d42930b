// SPDX-License-Identifier: Apache-2.0
// The JSON Web Key Set (RFC 7517) of a signing key.
import { createHash } from "node:crypto";
import type { CallOptions } from "./channel";
import { choice } from "./convert";
import { KmsError } from "./errors";
import type { KeyClient } from "./key_client";
import type { Jwk, PublicKey } from "./keys";
import type { Retry } from "./retry";
import { schemeOf } from "./signer";

export type Jwks = { keys: (Jwk & { kid: string; alg: string; use: "sig" })[] };

export interface JwksOptions extends CallOptions {
  /** "version" by default, as a signer's kid. Thumbprints stay unique in a set that joins keys. */
  kid?: "version" | "thumbprint";
}

/** Returns the key's SHA-256 thumbprint (RFC 7638). */
export function thumbprint({ jwk: { crv, kty, x, y } }: Pick<PublicKey, "jwk">): string {
  return createHash("sha256").update(JSON.stringify({ crv, kty, x, y })).digest("base64url");
}

const KIDS = { version: ({ version }: PublicKey) => `${version}`, thumbprint };

export async function jwks(
  kms: KeyClient,
  name: string,
  kid: keyof typeof KIDS,
  retry: Retry,
): Promise<Jwks> {
  const kidOf = choice("kid", KIDS, kid);
  let info = await kms.describeKey(name, retry.call());
  const { alg } = schemeOf(info);
  let keys: Jwks["keys"] = [];
  for (;;) {
    const version = info.lowestEnabledVersion + keys.length;
    if (version > info.newestVersion) return { keys };
    try {
      const key = await kms.getPublicKey(name, { ...retry.call(), version });
      keys.push({ ...key.jwk, kid: kidOf(key), alg, use: "sig" });
    } catch (error) {
      if (!(error instanceof KmsError)) throw error;
      if (error.retryable) {
        await retry.pause(error); // A key with many versions can reach the rate limit.
        continue;
      }
      if (error.code === "FAILED_PRECONDITION") info = await kms.describeKey(name, retry.call());
      if (info.lowestEnabledVersion <= version) throw error;
      keys = []; // This version and all older ones were disabled meanwhile.
    }
  }
}
