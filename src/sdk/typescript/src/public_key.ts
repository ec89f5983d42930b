// SPDX-License-Identifier: Apache-2.0
// Completes a public key, for both the client and the offline verifier.
import { hex, withJson } from "./convert";
import type { PublicKey } from "./keys";

const BASE58_DIGITS = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";

function base58(data: Uint8Array): string {
  let text = "";
  let number = data.reduce((high, byte) => (high << 8n) | BigInt(byte), 0n);
  for (; number > 0n; number /= 58n) text = BASE58_DIGITS[Number(number % 58n)] + text;
  for (let at = 0; data[at] === 0; at++) text = `1${text}`;
  return text;
}

/** Adds the statement, and the Solana address, which nodes do not send. */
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
  const address = key.type === "ed25519" ? base58(key.raw) : key.address;
  const statement = key.name.startsWith(".import/") ? "" : `{${members.join(", ")}}`;
  return withJson({ ...key, address, statement });
}
