// SPDX-License-Identifier: Apache-2.0
// Keys and data of an enclave application, from Nova KMS through novakms-agent.
export type { CallOptions, ClientOptions } from "./channel";
export * from "./client";
export { type Code, KmsError } from "./errors";
