// SPDX-License-Identifier: Apache-2.0
// The viem client of tools/bench/sdks: signs transactions for many users.
import { connect } from "novakms";
import { kmsAccount } from "novakms/viem";
import { generatePrivateKey, privateKeyToAccount } from "viem/accounts";
import { serve } from "./measure.mjs";

const kms = await connect();
const keys = Array.from({ length: Number(process.env.USERS) }, generatePrivateKey);
const transfer = {
  chainId: 8453,
  to: `0x${"11".repeat(20)}`,
  value: 10n ** 15n,
  gas: 21_000n,
  maxFeePerGas: 2_000_000_000n,
  maxPriorityFeePerGas: 1_000_000n,
};
let nonce = 0;

/** Returns a call that signs the next user's transaction. */
const signing = (accountOf) => async () => {
  const transaction = { ...transfer, nonce: nonce++ };
  return (await accountOf(transaction.nonce % keys.length)).signTransaction(transaction);
};
const openRemote = async (user) => kmsAccount(await kms.wallet("users", `user-${user}`));
const openLocal = (user) => privateKeyToAccount(keys[user]);
const [remote, local] = [[], []];
for (const user of keys.keys()) {
  remote.push(await openRemote(user));
  local.push(openLocal(user));
}

await serve({
  sign: signing((user) => remote[user]),
  "local sign": signing((user) => local[user]),
  "open and sign": signing(openRemote),
  "local open and sign": signing(openLocal),
});
