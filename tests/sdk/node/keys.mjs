// SPDX-License-Identifier: Apache-2.0
// The TypeScript driver's orders for named keys and secrets.
import { inspect } from "node:util";
import { create, fromJson, toJson } from "@bufbuild/protobuf";
import { status } from "@grpc/grpc-js";
import { KmsError, ciphertextVersion } from "novakms";
import { GetPublicKeyResponseSchema, KeyService, PublicKeyService } from "novakms/v1/keys_pb";
import { connectedOrders } from "./connected.mjs";

const TYPES = ["unknown", "xaes-256-gcm", "secp256k1", "ed25519", "p256", "age", "hmac-sha256"];
const NETWORKS = [undefined, "testnet", "signet", "regtest"];
const METHODS = [...KeyService.methods, ...PublicKeyService.methods];

const fromHex = (text) => Buffer.from(text.slice(2), "hex");
const fromBase64 = (text) => (text === undefined ? text : Buffer.from(text, "base64"));
const typed = (r) => ({ ...r, type: TYPES.indexOf(r.type) });
const keyInfo = (k) => ({
  ...typed(k),
  isPublic: k.public,
  createdUnixMs: BigInt(k.created.getTime()),
  changedUnixMs: BigInt(k.changed.getTime()),
});
const secretInfo = (s) => ({
  name: s.name,
  valueBytes: BigInt(s.size),
  setBy: fromHex(s.setBy),
  owner: fromHex(s.owner),
  setUnixMs: BigInt(s.setAt.getTime()),
});
const publicKey = (k) => ({
  ...typed(k),
  kmsRegistry: fromHex(k.kmsRegistry),
  publicKey: k.raw,
  jwk: JSON.stringify(k.jwk),
});
const ciphertext = (data) => ({ ciphertext: data, version: ciphertextVersion(data) });
const printed = (value) => inspect(value) + JSON.stringify(value);
const reply = (schema, fields) => ({
  response: toJson(schema, create(schema, fields)),
  printed: fields.printed,
  statement: fields.statement,
});

async function all(iterator, convert) {
  const converted = [];
  for await (const item of iterator) converted.push(convert(item));
  return converted;
}

function singleCalls(kms) {
  const aad = (r, o) => ({ associatedData: r.associatedData, ...o });
  const version = (r, o) => ({ version: r.version, ...o });
  const generation = (r, o) => ({ generation: r.optionalGeneration.value, ...o });
  const tweak = (r, o) => ({
    taproot: r.isTaproot,
    scriptRoot: r.scriptRoot.length ? r.scriptRoot : undefined,
    ...version(r, o),
  });
  const batch = (name) => async (r, o) => {
    const items = r.entries.map(({ input: data, associatedData }) =>
      associatedData.length ? { data, associatedData } : data,
    );
    const item = (x) =>
      x instanceof KmsError ? { status: { code: status[x.code] } } : { output: x };
    return { items: (await kms[name](r.name, items, o)).map(item) };
  };
  return {
    async CreateKey(r, o) {
      const expectedPublicKey = r.expectedPublicKey.length ? r.expectedPublicKey : undefined;
      const options = { public: r.isPublic, expectedPublicKey, ...generation(r, o) };
      const key = await kms.createKey(r.name, TYPES[r.type], options);
      return { key: keyInfo(key), created: key.isNew };
    },
    DescribeKey: async (r, o) => ({ key: keyInfo(await kms.describeKey(r.name, o)) }),
    ListKeys: async (_, o) => ({ keys: await all(kms.listKeys(o), keyInfo) }),
    RotateKey: async (r, o) => ({
      key: keyInfo(
        await kms.rotateKey(r.name, {
          fromVersion: r.fromVersion,
          confirmReuse: r.confirmReuse,
          ...generation(r, o),
        }),
      ),
    }),
    DisableKey: async (r, o) => ({ key: keyInfo(await kms.disableKey(r.name, r.version, o)) }),
    Encrypt: (r, o) => kms.encrypt(r.name, r.plaintext, aad(r, o)).then(ciphertext),
    Decrypt: async (r, o) => ({
      plaintext: await kms.decrypt(r.name, r.ciphertext, aad(r, version(r, o))),
    }),
    Rewrap: (r, o) => kms.rewrap(r.name, r.ciphertext, aad(r, o)).then(ciphertext),
    async GenerateDataKey(r, o) {
      const key = await kms.generateDataKey(r.name, {
        length: r.length || undefined,
        ...aad(r, o),
      });
      return { ...key, plaintext: key.plaintext, printed: printed(key) };
    },
    BatchEncrypt: batch("batchEncrypt"),
    BatchDecrypt: batch("batchDecrypt"),
    BatchRewrap: batch("batchRewrap"),
    Sign: (r, o) =>
      kms.sign(r.name, r.input, { isDigest: r.isDigest, ...version(r, o) }).then(typed),
    SignSchnorr: (r, o) => kms.signSchnorr(r.name, r.digest, tweak(r, o)),
    GetSchnorrKey: (r, o) =>
      kms.getSchnorrKey(r.name, { network: NETWORKS[r.network], ...tweak(r, o) }),
    ComputeMac: async (r, o) => ({
      mac: await (r.version
        ? kms.computeBareMac(r.name, r.message, r.version, o)
        : kms.computeMac(r.name, r.message, o)),
    }),
    VerifyMac: (r, o) => kms.verifyMac(r.name, r.message, r.mac, version(r, o)).then(() => ({})),
    GetPublicKey: (r, o) => kms.getPublicKey(r.name, version(r, o)).then(publicKey),
    GetPublishedKey: (r, o) => kms.getPublishedKey(r.appId, r.name, version(r, o)).then(publicKey),
    async GetSecret(r, o) {
      const secret = await kms.getSecret(r.name, o);
      return { value: secret.value, secret: secretInfo(secret), printed: printed(secret) };
    },
    ListSecrets: async (_, o) => ({ secrets: await all(kms.listSecrets(o), secretInfo) }),
  };
}

/** Returns a function of (request, options) for each method. */
export function keyOrders(kms) {
  let signer;
  let schnorr;
  const orders = {
    ...connectedOrders((wallet) => {
      signer = wallet;
    }),
    async Signer({ name, version, expected }, o) {
      signer = await kms.signer(name, version, { expectedPublicKey: fromBase64(expected), ...o });
      return reply(GetPublicKeyResponseSchema, publicKey(signer.publicKey));
    },
    SignerSign: async ({ data, isDigest }, o) => ({
      signature: (await signer.sign(fromBase64(data), { isDigest, ...o })).toString("base64"),
    }),
    async Taproot({ network, scriptRoot }, o) {
      schnorr = await signer.taproot(network, { scriptRoot: fromBase64(scriptRoot), ...o });
      const encoded = ["xOnlyKey", "outputScript", "internalKey"].map((name) => [
        name,
        schnorr[name].toString("base64"),
      ]);
      return { ...Object.fromEntries(encoded), address: schnorr.address, hasOddY: schnorr.hasOddY };
    },
    async Schnorr() {
      schnorr = signer.schnorr();
      return { xOnlyKey: schnorr.xOnlyKey.toString("base64") };
    },
    SchnorrSign: async ({ data }, o) => ({
      signature: (await schnorr.sign(fromBase64(data), o)).toString("base64"),
    }),
    async VerifyStatement({ statement, appId, signers, signer: pinned = signers, ...rest }) {
      const { verifyStatement } = await import("novakms/statement");
      const key = verifyStatement(statement, {
        signer: pinned,
        ...rest,
        appId: appId && BigInt(appId),
      });
      return reply(GetPublicKeyResponseSchema, publicKey(key));
    },
    Ethereum: async (a) => (await import("./ethereum.mjs"))[a.library](signer, a),
  };
  const calls = singleCalls(kms);
  for (const { name, input, output } of METHODS) {
    orders[name] = async (request, o) =>
      reply(output, await calls[name](fromJson(input, request), o));
  }
  return orders;
}
