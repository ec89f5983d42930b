// SPDX-License-Identifier: Apache-2.0
// A viem account whose key stays in the KMS. Needs viem 2.24 or later.
import type { Hex, LocalAccount, NonceManager } from "viem";
import {
  hashAuthorization,
  hashMessage,
  hashTypedData,
  hexToBytes,
  keccak256,
  publicKeyToAddress,
  serializeTransaction,
} from "viem/utils";
import { hex } from "./convert.js";
import { checkNames } from "./options.js";
import { type Signer, ethereumAccountOf } from "./signer.js";

/** Its `source` is "novakms". It also fits where viem asks for a PrivateKeyAccount. */
// biome-ignore lint/suspicious/noExplicitAny: the source must fit both "novakms" and "privateKey".
export type KmsAccount = LocalAccount<any> &
  Required<Pick<LocalAccount, "sign" | "signAuthorization">>;

/** Signs transactions, messages, typed data and EIP-7702 authorizations with a secp256k1 signer. */
export function kmsAccount(
  signer: Signer,
  options: { nonceManager?: NonceManager } = {},
): KmsAccount {
  const { publicKey, address } = ethereumAccountOf(signer, publicKeyToAddress);
  checkNames("options", options, ["nonceManager"]);

  async function signParts(hash: Hex) {
    const signature = await signer.sign(hexToBytes(hash));
    const yParity = signature.readUInt8(64);
    const [r, s] = [hex(signature.subarray(0, 32)), hex(signature.subarray(32, 64))];
    return { r, s, v: BigInt(27 + yParity), yParity };
  }

  async function sign(hash: Hex): Promise<Hex> {
    const { r, s, v } = await signParts(hash);
    return `${r}${s.slice(2)}${v.toString(16)}`;
  }

  return {
    type: "local",
    source: "novakms",
    address,
    publicKey,
    nonceManager: options.nonceManager,
    sign: ({ hash }) => sign(hash),
    signMessage: async ({ message }) => sign(hashMessage(message)),
    signTypedData: async (typedData) => sign(hashTypedData(typedData)),
    async signAuthorization(request) {
      const { chainId, nonce } = request;
      const authorization = { address: request.contractAddress ?? request.address, chainId, nonce };
      return { ...authorization, ...(await signParts(hashAuthorization(authorization))) };
    },
    async signTransaction(transaction, { serializer = serializeTransaction } = {}) {
      // The signed payload has neither a previous signature nor the blobs of EIP-4844.
      const { r, s, v, yParity, ...payload } = transaction;
      const hasBlobs = payload.type === "eip4844" || payload.blobs || payload.sidecars;
      const unsigned = { ...payload, ...(hasBlobs && { sidecars: false }) } as typeof transaction;
      return serializer(transaction, await signParts(keccak256(await serializer(unsigned))));
    },
  };
}
