// SPDX-License-Identifier: Apache-2.0
// The JSON Web Key Set (RFC 7517) of a signing key.
import { KmsError } from "./errors";
import type { KeyClient } from "./key_client";
import type { Jwk } from "./keys";
import type { Retry } from "./retry";
import { schemeOf } from "./signer";

export type Jwks = { keys: (Jwk & { kid: string; alg: string; use: "sig" })[] };

export async function jwks(kms: KeyClient, name: string, retry: Retry): Promise<Jwks> {
  let info = await kms.describeKey(name, retry.call());
  const { alg } = schemeOf(info);
  let keys: Jwks["keys"] = [];
  for (;;) {
    const version = info.lowestEnabledVersion + keys.length;
    if (version > info.newestVersion) return { keys };
    try {
      const { jwk } = await kms.getPublicKey(name, { ...retry.call(), version });
      keys.push({ ...jwk, kid: `${version}`, alg, use: "sig" });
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
