// SPDX-License-Identifier: Apache-2.0
// An ethers signer whose key stays in the KMS. Needs ethers 6.14 or later.
import * as ethers from "ethers";
import { hex } from "./convert.js";
import { type Signer, ethereumAccountOf } from "./signer.js";

/** Signs transactions, messages, typed data and EIP-7702 authorizations with a secp256k1 signer. */
export class KmsSigner extends ethers.AbstractSigner {
  readonly address: string;
  readonly #signer: Signer;

  constructor(signer: Signer, provider?: ethers.Provider | null) {
    super(provider);
    this.#signer = signer;
    this.address = ethereumAccountOf(signer, ethers.computeAddress).address;
  }

  async getAddress(): Promise<string> {
    return this.address;
  }

  connect(provider: ethers.Provider | null): KmsSigner {
    return new KmsSigner(this.#signer, provider);
  }

  async signTransaction(request: ethers.TransactionRequest): Promise<string> {
    const { from, to, ...fields } = ethers.copyRequest(request);
    const isOwn = !from || (await ethers.resolveAddress(from, this)) === this.address;
    ethers.assertArgument(isOwn, "the transaction is from another account", "tx.from", from);
    const resolved = { ...fields, to: to ? await ethers.resolveAddress(to, this) : null };
    const transaction = ethers.Transaction.from(resolved as ethers.TransactionLike);
    transaction.signature = await this.#sign(transaction.unsignedHash);
    return transaction.serialized;
  }

  async signMessage(message: string | Uint8Array): Promise<string> {
    return (await this.#sign(ethers.hashMessage(message))).serialized;
  }

  async signTypedData(
    domain: ethers.TypedDataDomain,
    types: Record<string, ethers.TypedDataField[]>,
    value: Record<string, unknown>,
  ): Promise<string> {
    const resolve = async (name: string) => ethers.resolveAddress(name, this);
    const resolved = await ethers.TypedDataEncoder.resolveNames(domain, types, value, resolve);
    const digest = ethers.TypedDataEncoder.hash(resolved.domain, types, resolved.value);
    return (await this.#sign(digest)).serialized;
  }

  override async authorize(request: ethers.AuthorizationRequest): Promise<ethers.Authorization> {
    const address = await ethers.resolveAddress(request.address, this);
    const populated = await this.populateAuthorization({ ...request, address });
    const authorization = {
      address,
      nonce: ethers.getBigInt(populated.nonce ?? 0),
      chainId: ethers.getBigInt(populated.chainId ?? 0),
    };
    const signature = await this.#sign(ethers.hashAuthorization(authorization));
    return { ...authorization, signature };
  }

  async #sign(digest: string): Promise<ethers.Signature> {
    return ethers.Signature.from(hex(await this.#signer.sign(ethers.getBytes(digest))));
  }
}
