// SPDX-License-Identifier: Apache-2.0
// The Node.js client of Nova KMS: derives keys and stores data through the local novakms-agent.
export type { CallOptions } from "./channel";
export * from "./client";
export type { Condition, Version } from "./conditions";
export { type Code, ConditionFailedError, KmsError, LockLostError } from "./errors";
export type { Lock, LockOptions } from "./lock";
export type { UpdateOptions, Updater } from "./update";
