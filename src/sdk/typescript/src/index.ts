// SPDX-License-Identifier: Apache-2.0
// The Node.js client of Nova KMS: derives keys, signs, encrypts and stores data through the local
// novakms-agent. Start with connect().
export type { CallOptions } from "./channel";
export * from "./client";
export type { Condition, Version } from "./conditions";
export type { Bytes, Data } from "./convert";
export {
  type Code,
  ConditionFailedError,
  KeyChangedError,
  KmsError,
  LockLostError,
} from "./errors";
export { type Jwks, type JwksOptions, thumbprint } from "./jwks";
export type {
  CipherItem,
  CipherOptions,
  CreateKeyOptions,
  DataKeyOptions,
  DecryptOptions,
  PublicKeyOptions,
  RotateKeyOptions,
  SignerOptions,
  UserOptions,
  VerifyMacOptions,
  WalletOptions,
} from "./key_client";
export type {
  BitcoinNetwork,
  CreatedKey,
  DataKey,
  Jwk,
  KeyInfo,
  KeyType,
  PublicKey,
  SchnorrKey,
  SchnorrSignature,
  Secret,
  SecretInfo,
  Signature,
} from "./keys";
export { ciphertextVersion } from "./keys";
export type { Lock, LockOptions } from "./lock";
export type {
  NostrEvent,
  NostrSigner,
  NostrTemplate,
  SchnorrKeyOptions,
  SchnorrMethods,
  SchnorrOptions,
  SchnorrSigner,
  TaprootOptions,
  TaprootSigner,
} from "./schnorr";
export type { ExportMethod, SignOptions, Signer, SignerSignOptions, Wallet } from "./signer";
export type { UpdateOptions, Updater } from "./update";
export type { UserId } from "./users";
