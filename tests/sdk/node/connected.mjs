// SPDX-License-Identifier: Apache-2.0
// The TypeScript driver's orders for a connected client (tests/integration/sdk_app.py).
import { status } from "@grpc/grpc-js";
import { connect } from "novakms";

const BAD_IDS = [
  undefined,
  null,
  "",
  true,
  1.5,
  2 ** 53,
  Number.NaN,
  "\ud800",
  Buffer.of(1),
  {},
  [1],
];
const encoded = (list) => list.map((data) => data.toString("base64"));
const code = (call) =>
  call.then(
    () => 0,
    (error) => status[error.code],
  );

export function connectedOrders(useSigner) {
  let kms;
  return {
    async Connect({ socket }, o) {
      kms = await connect({ socket, ...o });
      return { ok: true };
    },
    async Wallet({ name, id, version }) {
      const wallet = await kms.wallet(name, id, { version });
      useSigner(wallet);
      return { name: wallet.publicKey.name, address: wallet.address };
    },
    async Export({ name, id, recipient }) {
      const wallet = await kms.wallet(name, id);
      return { hex: (await wallet.export(recipient)).toString("hex") };
    },
    CurrentSigner: async ({ name }) => ({ version: (await kms.signer(name)).publicKey.version }),
    async ForUser({ name, id }) {
      const o = { user: typeof id === "number" ? BigInt(id) : id };
      const row = { ...o, associatedData: "row" };
      const one = await kms.encrypt(name, "text", row);
      const many = await kms.batchEncrypt(name, ["text"], o);
      const mac = await kms.computeMac("sessions", "text", o);
      const bare = await kms.computeBareMac("sessions", "text", 1, o);
      await kms.verifyMac("sessions", "text", mac, o);
      await kms.verifyMac("sessions", "text", bare, { ...o, version: 1 });
      return {
        macs: encoded([mac, bare]),
        ciphertexts: encoded([
          await kms.rewrap(name, one, row),
          ...(await kms.batchRewrap(name, many, o)),
          (await kms.generateDataKey(name, o)).ciphertext,
        ]),
        plaintexts: encoded([
          await kms.decrypt(name, one, row),
          ...(await kms.batchDecrypt(name, many, o)),
        ]),
        publicKeys: encoded([
          (await kms.sign("users", Buffer.alloc(32), o)).publicKey,
          (await kms.getPublicKey("users", o)).raw,
          (await kms.signSchnorr("users", Buffer.alloc(32), o)).publicKey,
          (await kms.getSchnorrKey("users", o)).publicKey,
        ]),
      };
    },
    async Defaults(named) {
      await kms.derive("p", named);
      await kms.batchDerive([{ path: "p", ...named }, { path: "p" }]);
      await kms.put("k", "");
      return { ok: true };
    },
    async BadIds() {
      const calls = BAD_IDS.flatMap((user) => [
        kms.wallet("users", user),
        kms.encrypt("cards", "", { user }),
        kms.batchEncrypt("cards", [""], { user }),
        kms.computeMac("hooks", "", { user }),
      ]);
      calls.push(kms.computeBareMac("hooks", "", 0), kms.computeBareMac("hooks", ""));
      return { codes: await Promise.all(calls.map(code)) };
    },
  };
}
