// SPDX-License-Identifier: Apache-2.0
// The Client: converts arguments to requests, and responses to plain values.
import { inspect } from "node:util";
import { type CallOptions, Channel, type ChannelOptions } from "./channel";
import { type Condition, type Version, versionOf } from "./conditions";
import {
  type Bytes,
  type Data,
  bytes,
  choice,
  hex,
  isUint8Array,
  own,
  uint32,
  withJson,
} from "./convert";
import { KmsError } from "./errors";
import { KeyClient } from "./key_client";
import { Lease, type Lock, LockCalls, type LockOptions } from "./lock";
import { checkNames, checkOptions, refuse } from "./options";
import { itemError } from "./status";
import { type UpdateOptions, type Updater, Updates } from "./update";
import { AgentService } from "./v1/agent_pb";
import * as pb from "./v1/kms_pb";

export type Kdf = "nova-v1" | "nova-v2";
export type Durability = "local" | "one-peer" | "quorum";

export interface ClientOptions extends ChannelOptions {
  /** For calls that name none; "nova-v1" by default. */
  kdf?: Kdf;
  /** For calls that name none; "local" by default. */
  durability?: Durability;
}

export interface ConnectOptions extends ChannelOptions {
  /** Cancels only the call of connect. */
  signal?: AbortSignal;
}

export interface DeriveOptions {
  context?: Data;
  /** 1 to 1024 bytes; 32 by default. */
  length?: number;
  /** The client's by default. */
  kdf?: Kdf;
  /** Of the master secret. By default the application file's after connect(), and otherwise 0. */
  generation?: number;
}

export interface DerivedKey {
  /** Left out when the object is printed. JSON.stringify includes it. */
  key: Bytes;
  generation: number;
  /** The newest generation of the master secret that the node uses. */
  newestGeneration: number;
}

export interface KeySpec extends DeriveOptions {
  path: Data;
}

export interface WriteOptions extends CallOptions {
  /** Which nodes must have a write before it is acknowledged; the client's by default. */
  durability?: Durability;
}

export interface PutOptions extends WriteOptions {
  /** Without it the value does not expire. */
  ttlMs?: number;
  /** ALREADY_EXISTS if the key holds a value. */
  onlyNew?: boolean;
}

export interface PutIfOptions extends CallOptions {
  /** Without it the value does not expire. */
  ttlMs?: number;
  /** Also succeed if the key already holds this value. For retries after an unknown outcome. */
  orSame?: boolean;
}

export interface ReadOptions extends CallOptions {
  /** Throw NOT_FOUND only if no "quorum" write can have been missed. */
  provenAbsence?: boolean;
}

export interface Item {
  key: Data;
  value: Data;
  ttlMs?: number;
}

export interface Value {
  value: Bytes;
  expires?: Date;
  /** The node may lack an earlier write of this application. */
  mayMiss: boolean;
}

export interface Versioned extends Value {
  version: Version;
}

export interface Entry {
  key: Bytes;
  /** The value's size in bytes. */
  size: number;
  expires?: Date;
}

export interface Identity {
  /** 0x and 40 hex digits. */
  wallet: string;
  appId: bigint;
  versionId: bigint;
  instanceId: bigint;
}

/** What the application stores on one node, and that node's limits. */
export interface Usage {
  usedBytes: number;
  quotaBytes: number;
  /** The part of usedBytes that named keys and secrets take. */
  keysAndSecretsBytes: number;
  valueCount: number;
  tombstoneCount: number;
  maxTombstones: number;
  tombstoneRetentionMs: number;
  maxValueBytes: number;
  /** 0 means no limit. */
  rateLimitPerMinute: number;
}

const METHOD = pb.KmsService.method;
const PAGE_KEYS = 250;
const KDFS = { "nova-v1": pb.Kdf.NOVA_V1, "nova-v2": pb.Kdf.NOVA_V2 };
const DURABILITIES = {
  local: pb.Durability.LOCAL,
  "one-peer": pb.Durability.ONE_PEER,
  quorum: pb.Durability.QUORUM,
};

function kdfOf(number: pb.Kdf): Kdf {
  const known = Object.entries(KDFS).find(([, value]) => value === number);
  if (known) return known[0] as Kdf;
  const message = "the application file names a KDF that this SDK does not know: upgrade the SDK";
  throw new KmsError("FAILED_PRECONDITION", message);
}

function deriveRequest(
  path: Data,
  options: DeriveOptions,
  defaults: { kdf: Kdf; generation: number },
) {
  const {
    context = "",
    length = 32,
    kdf = defaults.kdf,
    generation = defaults.generation,
  } = options;
  if (length === 0 || length >>> 0 !== length) refuse("length: must be 1 to 1024 bytes");
  return {
    path: bytes("path", path),
    context: bytes("context", context),
    length,
    kdf: choice("kdf", KDFS, kdf),
    generation: uint32("generation", generation),
  };
}

/** An older agent or node ignores the generation, and returns the key of generation 0. */
function checkedKey(
  generation: number | undefined,
  response: pb.DeriveResponse | pb.BatchDeriveItem,
) {
  if (response.generation === generation) return own(response.key);
  response.key.fill(0);
  const message = `generation ${generation} was not used; upgrade the agent and every node`;
  throw new KmsError("UNIMPLEMENTED", message);
}

function putEntry({ key, value, ttlMs }: Item) {
  // 0 on the wire means that the value never expires, so an elapsed ttlMs must not become 0.
  if (ttlMs !== undefined && !(ttlMs > 0 && ttlMs <= Number.MAX_SAFE_INTEGER)) {
    refuse("ttlMs: must be above 0 and at most 10 years; omit it for no expiry");
  }
  return {
    key: bytes("key", key),
    value: bytes("value", value),
    ttlMs: BigInt(Math.ceil(ttlMs ?? 0)),
  };
}

function moment(unixMs: bigint): Date | undefined {
  return unixMs ? new Date(Number(unixMs)) : undefined;
}

function conditionFields(condition: Condition) {
  if (condition === "absent") return { condition: pb.Condition.ABSENT };
  if (condition === "none") return { condition: pb.Condition.NONE };
  // Undefined is rejected too: it could mean "absent" as well as "none".
  const { hlc, writer } = condition ?? {};
  if (typeof hlc !== "bigint" || BigInt.asUintN(64, hlc) !== hlc || !isUint8Array(writer))
    refuse('condition: must be a Version, "absent" or "none"');
  return { condition: pb.Condition.VERSION, version: { hlc, writer } };
}

function versioned(value: Bytes, response: pb.PutIfResponse | pb.GetLatestResponse): Versioned {
  const { version, expiresUnixMs, mayMiss } = response;
  return { value, version: versionOf(version), expires: moment(expiresUnixMs), mayMiss };
}

// A name could collide with a field of an application's subclass, and a #field would fail in a Proxy.
const DERIVATION = Symbol("derivation");

/** Connects at the first call, and keeps no process alive between calls. Calls reject with KmsError. */
export class Client extends KeyClient {
  private [DERIVATION]: { kdf: Kdf; generation: number };
  private readonly durability: Durability;
  private readonly updates = new Updates();
  private locks?: LockCalls;

  constructor(options: ClientOptions = {}) {
    checkNames("options", options, ["socket", "timeoutMs", "kdf", "durability"]);
    const { kdf = "nova-v1", durability = "local" } = options;
    choice("kdf", KDFS, kdf);
    choice("durability", DURABILITIES, durability);
    super(new Channel(options));
    this[DERIVATION] = { kdf, generation: 0 };
    this.durability = durability;
  }

  /** The implementation of the function connect. */
  static async connect(options: ConnectOptions = {}): Promise<Client> {
    checkOptions(options, "socket");
    const { socket, timeoutMs, signal } = options;
    const client = new Client({ socket, timeoutMs, durability: "quorum" });
    try {
      const app = await client.channel.call(AgentService.method.getApplication, {}, { signal });
      client[DERIVATION] = { kdf: kdfOf(app.deriveKdf), generation: app.deriveGeneration };
      client.channel.hasApp = true;
      return client;
    } catch (error) {
      client.close();
      if (!(error instanceof KmsError && error.code === "UNIMPLEMENTED")) throw error;
      throw new KmsError(
        "UNIMPLEMENTED",
        "novakms-agent is too old for connect(): upgrade it to 0.4.0 or later, and start it with --app FILE",
      );
    }
  }

  /** Derives a key. The same arguments always yield the same key; nothing is stored. */
  async derive(path: Data, options: DeriveOptions & CallOptions = {}): Promise<Bytes> {
    return (await this.deriveKey(path, options)).key;
  }

  /** Like derive, but also returns the newest generation of the master secret. */
  async deriveKey(path: Data, options: DeriveOptions & CallOptions = {}): Promise<DerivedKey> {
    checkOptions(options, "context", "length", "kdf", "generation");
    const request = deriveRequest(path, options, this[DERIVATION]);
    const response = await this.channel.call(METHOD.derive, request, options);
    const { generation, newestGeneration } = response;
    const derived = { key: checkedKey(request.generation, response), generation, newestGeneration };
    // The key stays enumerable, because programs copy it by spreading and through JSON.
    const printed = { value: () => ({ generation, newestGeneration }) };
    return Object.defineProperty(derived, inspect.custom, printed);
  }

  /** Stores a value, replacing the key's previous value. */
  async put(key: Data, value: Data, options: PutOptions = {}): Promise<void> {
    checkOptions(options, "ttlMs", "durability", "onlyNew");
    const entry = putEntry({ key, value, ttlMs: options.ttlMs });
    const rest = { durability: this.durabilityOf(options), onlyNew: options.onlyNew };
    // V8 is slow to add properties after a spread: it would be a tenth of the call's time.
    await this.channel.call(METHOD.put, Object.assign(entry, rest), options);
  }

  /** Returns the key's value, or throws NOT_FOUND. */
  async get(key: Data, options: CallOptions = {}): Promise<Bytes> {
    return (await this.read(key, options)).value;
  }

  /** Like get, but also returns the expiry and mayMiss. */
  async read(key: Data, options: ReadOptions = {}): Promise<Value> {
    checkOptions(options, "provenAbsence");
    const request = { key: bytes("key", key), provenAbsence: options.provenAbsence };
    const { value, expiresUnixMs, mayMiss } = await this.channel.call(METHOD.get, request, options);
    return { value: own(value), expires: moment(expiresUnixMs), mayMiss };
  }

  /** Deletes a value. Returns whether the node held one. */
  async delete(key: Data, options: WriteOptions = {}): Promise<boolean> {
    checkOptions(options, "durability");
    const request = { key: bytes("key", key), durability: this.durabilityOf(options) };
    return (await this.channel.call(METHOD.delete, request, options)).existed;
  }

  /** A linearizable read: returns the current value and its version, or throws NOT_FOUND. */
  async getLatest(key: Data, options: CallOptions = {}): Promise<Versioned> {
    checkOptions(options);
    const response = await this.channel.call(METHOD.getLatest, { key: bytes("key", key) }, options);
    return versioned(own(response.value), response);
  }

  /** Stores a value if the condition holds. Otherwise throws ConditionFailedError. */
  async putIf(
    key: Data,
    value: Data,
    condition: Condition,
    options: PutIfOptions = {},
  ): Promise<Versioned> {
    checkOptions(options, "ttlMs", "orSame");
    const entry = putEntry({ key, value, ttlMs: options.ttlMs });
    const request = { ...entry, ...conditionFields(condition), orSame: options.orSame };
    return versioned(own(entry.value), await this.channel.call(METHOD.putIf, request, options));
  }

  /**
   * Deletes a value if the condition holds. Otherwise throws ConditionFailedError. Returns whether the
   * key held a value.
   */
  async deleteIf(
    key: Data,
    condition: Version | "none",
    options: CallOptions = {},
  ): Promise<boolean> {
    checkOptions(options);
    const request = { key: bytes("key", key), ...conditionFields(condition) };
    return (await this.channel.call(METHOD.deleteIf, request, options)).existed;
  }

  /**
   * Atomically replaces the value with the updater's result. The updater runs again after a conflict,
   * but at most one of its results is stored. It can throw to abort. When the attempts or the time run
   * out, the last error is thrown. An error with maybeExecuted is never retried. A client runs its own
   * updates of one key in turn.
   */
  async update(key: Data, updater: Updater, options: UpdateOptions = {}): Promise<Versioned> {
    checkOptions(options, "ttlMs", "attempts");
    putEntry({ key, value: "", ttlMs: options.ttlMs }); // Reject bad arguments before the updater runs.
    return this.updates.run(this, own(bytes("key", key)), updater, options, this.retry(options));
  }

  /** Waits for the lock `key`. Throws DEADLINE_EXCEEDED if it is still held after the timeout. */
  async acquire(key: Data, options: LockOptions): Promise<Lock> {
    const lease = this.lease(key, options);
    await lease.acquire(options, { waits: true });
    return lease;
  }

  /** As acquire, but returns undefined if another holder has the lock. */
  async tryAcquire(key: Data, options: LockOptions): Promise<Lock | undefined> {
    const lease = this.lease(key, options);
    return (await lease.acquire(options, { waits: false })) ? lease : undefined;
  }

  /** Acquires the lock, runs the body and releases the lock. The body's own error takes precedence. */
  async withLock<T>(
    key: Data,
    options: LockOptions,
    body: (lock: Lock) => T | Promise<T>,
  ): Promise<T> {
    const lock = await this.acquire(key, options);
    let result: T;
    try {
      result = await body(lock);
    } catch (error) {
      await lock.release().catch(() => {});
      throw error;
    }
    await lock.release();
    return result;
  }

  /**
   * Yields the keys that start with the prefix, in byte order. The timeout applies to each page.
   */
  async *list(prefix: Data = "", options: CallOptions = {}): AsyncIterableIterator<Entry> {
    checkOptions(options);
    let pageToken = new Uint8Array();
    do {
      const request = { prefix: bytes("prefix", prefix), limit: PAGE_KEYS, pageToken };
      const page = await this.channel.call(METHOD.list, request, options);
      for (const { key, valueBytes, expiresUnixMs } of page.entries) {
        yield { key: own(key), size: Number(valueBytes), expires: moment(expiresUnixMs) };
      }
      pageToken = page.nextPageToken;
    } while (pageToken.length > 0);
  }

  /** Derives 1 to 256 keys in one call. Returns the key or the error of each, in order. */
  async batchDerive(
    specs: readonly KeySpec[],
    options: CallOptions = {},
  ): Promise<(Bytes | KmsError)[]> {
    checkOptions(options);
    for (const spec of specs)
      checkNames("specs", spec, ["path", "context", "length", "kdf", "generation"]);
    const request = {
      items: specs.map((spec) => deriveRequest(spec.path, spec, this[DERIVATION])),
    };
    const { items } = await this.channel.call(METHOD.batchDerive, request, options);
    return items.map(
      (item, at) => itemError(item) ?? checkedKey(request.items[at]?.generation, item),
    );
  }

  /** Reads 1 to 256 values in one call. Returns the value or the error of each, in order. */
  async batchGet(keys: readonly Data[], options: CallOptions = {}): Promise<(Bytes | KmsError)[]> {
    checkOptions(options);
    const request = { keys: keys.map((key) => bytes("key", key)) };
    const { items } = await this.channel.call(METHOD.batchGet, request, options);
    return items.map((item) => itemError(item) ?? own(item.value));
  }

  /**
   * Makes 1 to 256 writes in one call, but not as a transaction. Returns the error of each, if any,
   * in order.
   */
  async batchPut(
    items: readonly Item[],
    options: WriteOptions = {},
  ): Promise<(KmsError | undefined)[]> {
    checkOptions(options, "durability");
    for (const item of items) checkNames("items", item, ["key", "value", "ttlMs"]);
    const request = { entries: items.map(putEntry), durability: this.durabilityOf(options) };
    const response = await this.channel.call(METHOD.batchPut, request, options);
    return response.items.map((item) => itemError(item, true));
  }

  /** Returns this application's usage and quota. Needs an agent and a node newer than 0.2.0. */
  async usage(options: CallOptions = {}): Promise<Usage> {
    checkOptions(options);
    const usage = await this.channel.call(METHOD.getUsage, {}, options);
    return {
      usedBytes: Number(usage.usedBytes),
      quotaBytes: Number(usage.quotaBytes),
      keysAndSecretsBytes: Number(usage.keysAndSecretsBytes),
      valueCount: Number(usage.valueCount),
      tombstoneCount: Number(usage.tombstoneCount),
      maxTombstones: Number(usage.maxTombstones),
      tombstoneRetentionMs: Number(usage.tombstoneRetentionMs),
      maxValueBytes: Number(usage.maxValueBytes),
      rateLimitPerMinute: Number(usage.rateLimitPerMinute),
    };
  }

  /** Returns this application's identity as the nodes see it. */
  async whoami(options: CallOptions = {}): Promise<Identity> {
    checkOptions(options);
    const { wallet, appId, versionId, instanceId } = await this.channel.call(
      METHOD.whoAmI,
      {},
      options,
    );
    return withJson({ wallet: hex(wallet), appId, versionId, instanceId });
  }

  /** Closes the connection. Later calls, and those that wait for a connection, are CANCELLED. */
  close(): void {
    this.channel.close();
    this.locks?.urgent.close();
  }

  private durabilityOf({ durability = this.durability }: WriteOptions): pb.Durability {
    return choice("durability", DURABILITIES, durability);
  }

  private lease(key: Data, options: LockOptions): Lease {
    checkOptions(options, "ttlMs", "maxClockSkewMs", "keepAlive", "onLost");
    this.locks ??= new LockCalls(this, new Client({ socket: this.channel.path }));
    return new Lease(this.locks, own(bytes("key", key)), options, (call) => this.retry(call));
  }
}

/**
 * Connects to an agent that has an application file. The client writes with "quorum", derives keys
 * with the file's KDF and generation, and refuses selectors in the names of keys. Throws
 * FAILED_PRECONDITION if the agent has no application file, and UNIMPLEMENTED if it is too old.
 */
export function connect(options?: ConnectOptions): Promise<Client> {
  return Client.connect(options);
}
