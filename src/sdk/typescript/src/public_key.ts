// SPDX-License-Identifier: Apache-2.0
// Completes a public key, for both the client and the offline verifier.
import { hex, withJson } from "./convert";
import type { PublicKey } from "./keys";

export function withStatement(key: Omit<PublicKey, "statement">): PublicKey {
  // JSON.stringify cannot write a bigint.
  const members = [
    `"chain_id": ${key.chainId}`,
    `"kms_registry": "${key.kmsRegistry}"`,
    `"generation": ${key.generation}`,
    `"app_id": ${key.appId}`,
    `"name": ${JSON.stringify(key.name)}`,
    `"type": "${key.type}"`,
    `"version": ${key.version}`,
    `"public_key": "${hex(key.raw)}"`,
    `"signature": "${hex(key.signature)}"`,
  ];
  return withJson({ ...key, statement: `{${members.join(", ")}}` });
}
