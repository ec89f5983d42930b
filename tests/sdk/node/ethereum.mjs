// SPDX-License-Identifier: Apache-2.0
// The TypeScript driver's order Ethereum: viem with a kmsAccount, and ethers with a KmsSigner.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { JsonRpcProvider, Wallet } from "ethers";
import { KmsSigner } from "novakms/ethers";
import { kmsAccount } from "novakms/viem";
import { http, createWalletClient } from "viem";
import { privateKeyToAccount } from "viem/accounts";

const require = createRequire(import.meta.url);
const gasPrice = 10n ** 10n;
// The commitment and the proof of a blob of zeros are the point at infinity.
const infinity = `0xc0${"00".repeat(47)}`;
const sidecar = { blob: `0x${"00".repeat(1 << 17)}`, commitment: infinity, proof: infinity };
const blobVersionedHashes = ["0x010657f37554c781402a22917dee2f75def7ab966d7b770905398eba3c444014"];
const blobFees = { maxFeePerGas: 2n, maxPriorityFeePerGas: 1n, maxFeePerBlobGas: 1n };
const ends = (text) => `${text.length} ${text.slice(0, 600)} ${text.slice(-200)}`;

export async function viem(signer, { url, chainId, to, message, typedData, privateKey }) {
  const account = kmsAccount(signer);
  const transport = http(url, { timeout: 120_000 });
  const client = createWalletClient({ account, chain: { id: chainId }, transport });
  const authorization = await client.signAuthorization({ contractAddress: to, nonce: 4 });
  const kinds = [
    { gasPrice },
    { gasPrice, accessList: [] },
    {},
    { authorizationList: [authorization] },
  ];
  const hashes = [];
  for (const [nonce, kind] of kinds.entries()) {
    hashes.push(await client.sendTransaction({ to, value: 1n, gas: 100_000n, nonce, ...kind }));
  }
  const blob = { chainId, to, ...blobFees, blobVersionedHashes };
  const signatures = (one) =>
    Promise.all([
      one.signMessage({ message }),
      one.signMessage({ message: { raw: "0x00ff" } }),
      one.signTypedData(typedData),
      one.sign({ hash: blobVersionedHashes[0] }),
      one.signTransaction({ to, gasPrice }), // Before EIP-155.
      one.signTransaction(blob),
      one.signTransaction({ ...blob, type: "eip4844", sidecars: [sidecar] }).then(ends),
    ]);
  const expected = await signatures(privateKeyToAccount(privateKey));
  assert.equal(
    await require("novakms/viem").kmsAccount(signer).signMessage({ message }),
    expected[0],
  );
  return { address: account.address, hashes, signatures: await signatures(account), expected };
}

export async function ethers(signer, { url, chainId, to, message, typedData, privateKey }) {
  const provider = new JsonRpcProvider(url, chainId, { staticNetwork: true });
  const wallet = new KmsSigner(signer).connect(provider);
  const authorization = await wallet.authorize({ address: to, nonce: 4 });
  const kinds = [
    { type: 0 },
    { type: 1 },
    { type: 2 },
    { type: 4, authorizationList: [authorization] },
  ];
  const hashes = [];
  for (const [nonce, kind] of kinds.entries()) {
    const request = { to, value: 1n, gasLimit: 100_000n, nonce, ...kind };
    hashes.push((await wallet.sendTransaction(request)).hash);
  }
  provider.destroy();
  await assert.rejects(wallet.signTransaction({ from: to }), /from another account/);
  const blob = { type: 3, chainId, to, ...blobFees };
  const { blob: data, ...kzg } = sidecar;
  const signatures = (one) =>
    Promise.all([
      one.signMessage(message),
      one.signMessage(Uint8Array.of(0, 255)),
      one.signTypedData(typedData.domain, { Order: typedData.types.Order }, typedData.message),
      one.signTransaction({ type: 0, chainId, gasPrice, data: "0x00" }), // Creates a contract.
      one.signTransaction({ ...blob, blobVersionedHashes }),
      one.signTransaction({ ...blob, blobs: [{ data, ...kzg }] }).then(ends),
    ]);
  const expected = await signatures(new Wallet(privateKey));
  const common = new (require("novakms/ethers").KmsSigner)(signer);
  assert.equal(await common.signMessage(message), expected[0]);
  return { address: wallet.address, hashes, signatures: await signatures(wallet), expected };
}
