// SPDX-License-Identifier: Apache-2.0
// The SDK with JSON, bundlers, Bitcoin and Nostr libraries and a recent TypeScript, against the agent at
// $NOVAKMS_SOCKET. $SIGNER is the statement signer, and $LIBRARIES holds the packages of
// tests/sdk/node-libraries.
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";
import { inspect } from "node:util";
import { runInNewContext } from "node:vm";
import { Psbt, initEccLib, payments } from "bitcoinjs-lib";
import { build } from "esbuild";
import { verifyEvent } from "nostr-tools/pure";
import { Client } from "novakms";
import * as ecc from "tiny-secp256k1";

const { SIGNER, LIBRARIES } = process.env;
const kms = new Client({ timeoutMs: 120_000 });

async function publicKey(type) {
  await kms.createKey(`libraries/${type}`, type);
  return kms.getPublicKey(`libraries/${type}`);
}

test("identities and public keys convert to JSON", async () => {
  for (const result of [await kms.whoami(), await publicKey("p256")]) {
    const parsed = JSON.parse(JSON.stringify(result));
    assert.deepEqual(Object.keys(parsed), Object.keys(result));
    assert.deepEqual([parsed.appId, result.appId], ["1001", 1001n]);
  }
});

test("a derived key is copied, but not printed", async () => {
  const derived = await kms.deriveKey("p");
  const { key, ...visible } = { ...derived };
  assert.deepEqual(key, await kms.derive("p"));
  assert.equal(inspect(derived), inspect(visible));
  assert.deepEqual(Buffer.from(JSON.parse(JSON.stringify(derived)).key), key); // As in 0.2.0.
});

test("the verifier runs with only a browser's globals", async () => {
  const options = { bundle: true, platform: "browser", globalName: "sdk", write: false };
  const { outputFiles } = await build({ entryPoints: ["novakms/statement"], ...options });
  const sdk = runInNewContext(`${outputFiles[0].text}; sdk`, { TextEncoder, TextDecoder, btoa });
  const formats = (key) => [key.pem, key.address, { ...key.jwk }, [...key.raw]];
  for (const type of ["secp256k1", "p256", "ed25519", "age"]) {
    const key = await publicKey(type);
    const verify = (appId) =>
      sdk.verifyStatement(key.statement, { signer: SIGNER, appId, name: key.name });
    assert.deepEqual(formats(verify(key.appId)), formats(key));
    assert.throws(() => verify(1), { code: "INVALID_ARGUMENT" });
  }
});

test("the README's command makes an ES module bundle that runs", () => {
  const [command] = readFileSync("node_modules/novakms/README.md", "utf8").match(
    /esbuild app.*\n.*/,
  );
  writeFileSync(
    "app.mjs",
    'import { Client } from "novakms"; await new Client({ timeoutMs: 120_000 }).whoami();',
  );
  execSync(`"$LIBRARIES"/.bin/${command} && node bundle.mjs`);
});

async function childSigner() {
  await publicKey("secp256k1");
  return kms.signer("libraries/secp256k1#ada", 1);
}

test("bitcoinjs-lib computes the same Taproot address, and signs a PSBT", async () => {
  initEccLib(ecc);
  const signer = await childSigner();
  for (const hash of [undefined, Buffer.alloc(32, 7)]) {
    const scriptRoot = hash && Buffer.from(hash);
    const taproot = await signer.taproot("mainnet", { scriptRoot });
    scriptRoot?.fill(0); // The signer has its own copy.
    const internalPubkey = signer.publicKey.raw.subarray(1, 33);
    assert.equal(taproot.address, payments.p2tr({ internalPubkey, hash }).address);
    const psbt = new Psbt().addOutput({ address: taproot.address, value: 9000n }).addInput({
      hash: "11".repeat(32),
      index: 0,
      witnessUtxo: { script: taproot.outputScript, value: 10_000n },
      tapInternalKey: taproot.internalKey,
      ...(hash && { tapMerkleRoot: hash }),
    });
    await assert.rejects(psbt.signInputAsync(0, signer.schnorr()));
    await psbt.signInputAsync(0, taproot);
    assert(
      psbt.validateSignaturesOfInput(0, (key, sighash, sig) =>
        ecc.verifySchnorr(sighash, key, sig),
      ),
    );
    assert.equal(psbt.finalizeAllInputs().extractTransaction().ins[0].witness[0].length, 64);
  }
});

test("nostr-tools verifies a signed event", async () => {
  const nostr = (await childSigner()).nostr();
  const template = {
    kind: 1,
    created_at: 1_700_000_000,
    tags: [["t", "kms"]],
    content: '«"gm"»\n🔑',
  };
  const event = await nostr.signEvent(template);
  assert.equal(event.pubkey, await nostr.getPublicKey());
  assert(!verifyEvent({ ...event, content: "gn" }));
  assert(verifyEvent(event));
  await assert.rejects(nostr.signEvent({ kind: 1, content: "gm" }), { code: "INVALID_ARGUMENT" });
});

test("results have the types that Web Crypto, viem, bitcoinjs-lib and nostr-tools ask for", () => {
  writeFileSync(
    "types.mts",
    `import { Client } from "novakms";
    import { kmsAccount } from "novakms/viem";
    import type { LocalAccount } from "viem";
    import type { ToSimple7702SmartAccountParameters as Smart } from "viem/account-abstraction";
    import type { SignerAsync } from "bitcoinjs-lib";
    import type { Signer as NostrSigner } from "nostr-tools/signer";
    const kms = new Client();
    const wallet = await kms.wallet("k", 1);
    (await wallet.taproot("mainnet")) satisfies SignerAsync;
    wallet.nostr() satisfies NostrSigner;
    for (const key of [await kms.derive("p"), (await kms.generateDataKey("k")).plaintext])
      await crypto.subtle.importKey("raw", key, "AES-GCM", false, ["encrypt"]);
    const account = kmsAccount(await kms.signer("k", 1));
    account satisfies Smart["owner"];
    account satisfies LocalAccount<"novakms">;`,
  );
  const ts = createRequire(import.meta.url)(`${LIBRARIES}/typescript`);
  const options = {
    strict: true,
    module: ts.ModuleKind.Node16,
    typeRoots: [`${LIBRARIES}/@types`],
  };
  const program = ts.createProgram(["types.mts"], options);
  const errors = program.getSemanticDiagnostics(program.getSourceFile("types.mts"));
  assert.deepEqual(
    errors.map((error) => ts.flattenDiagnosticMessageText(error.messageText, "\n")),
    [],
  );
});
