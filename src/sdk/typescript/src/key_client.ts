// SPDX-License-Identifier: Apache-2.0
// The Client's calls with named keys and secrets.
import type { CallOptions, Channel } from "./channel";
import {
  type Bytes,
  type Data,
  bytes,
  choice,
  flag,
  isUint8Array,
  own,
  requestName,
  uint32,
  uint64,
} from "./convert";
import { KmsError, keyChanged } from "./errors";
import { type Jwks, type JwksOptions, jwks } from "./jwks";
import * as keys from "./keys";
import { checkNames, checkOptions, refuse, refusePromise, warnOnce } from "./options";
import { Retry } from "./retry";
import {
  type SchnorrKeyOptions,
  type SchnorrMethods,
  type SchnorrOptions,
  bytes32,
  schnorrMethods,
} from "./schnorr";
import {
  type ExportMethod,
  type PinnedKey,
  type SignOptions,
  type Signer,
  type Wallet,
  pin,
  pinnedKey,
} from "./signer";
import { itemError } from "./status";
import { type UserId, userKey } from "./users";
import { KeyService, PublicKeyService } from "./v1/keys_pb";

export interface SignerOptions extends CallOptions {
  /** Fail unless the version has this raw public key. */
  expectedPublicKey?: Uint8Array;
}

export interface WalletOptions extends SignerOptions {
  /** For a former wallet. The application file's current version by default. */
  version?: number;
}

export interface UserOptions extends CallOptions {
  /** Use this user's child of the key. It is an error if it is present but undefined. */
  user?: UserId;
}

export interface CreateKeyOptions extends CallOptions {
  /** Anybody may read the key's public keys. */
  public?: boolean;
  /** Fail unless version 1 has this raw public key. */
  expectedPublicKey?: Uint8Array;
  /**
   * Of version 1; the newest by default. In a cluster that has rotated and has lost data, a key without
   * a record needs this or expectedPublicKey.
   */
  generation?: number;
}

export interface RotateKeyOptions extends CallOptions {
  /** Throw ConditionFailedError unless this is the newest version. Makes the call safe to retry. */
  fromVersion?: number;
  /** The newest by default. Pass it to bring back a version that was lost. */
  generation?: number;
  /** Rotate although the version may have been another key before a loss of data. Needs both options above. */
  confirmReuse?: boolean;
}

export interface CipherOptions extends UserOptions {
  /** Authenticated, but not part of the ciphertext: decryption needs the same bytes. 42 means "42". */
  associatedData?: Data | UserId;
}

export interface DecryptOptions extends CipherOptions {
  /** Only for an age key. Without it, the node tries the 8 newest enabled versions. */
  version?: number;
}

export interface DataKeyOptions extends CipherOptions {
  /** 16 to 1024 bytes; 32 by default. */
  length?: number;
}

export interface PublicKeyOptions extends CallOptions {
  /** The newest by default. Only getPublicKey defaults to the application file's current version. */
  version?: number;
}

export interface VerifyMacOptions extends UserOptions {
  /** Required for a bare MAC. For another MAC, the only version that is accepted. */
  version?: number;
}

/** One plaintext of batchEncrypt, or one ciphertext of batchDecrypt or batchRewrap. */
export type CipherItem = Data | { data: Data; associatedData?: Data | UserId };

const METHOD = KeyService.method;
const PAGE_NAMES = 250;
const MAC_BYTES = 37;
const BARE_MAC_BYTES = 32;

/** An empty array is rejected: on the wire it would turn the check off. */
function expectedKey({ expectedPublicKey: raw }: SignerOptions): Uint8Array | undefined {
  if (raw === undefined || (isUint8Array(raw) && raw.length > 0)) return raw;
  refuse("expectedPublicKey: must be the bytes of a raw public key");
}

function optionalGeneration({ generation }: { generation?: number }) {
  if (generation === undefined) return undefined;
  return { case: "generation" as const, value: uint32("generation", generation) };
}

/** An empty scriptRoot is rejected: on the wire it would select the output without scripts. */
function tweakFields({ taproot, scriptRoot }: SchnorrOptions) {
  return {
    isTaproot: flag("taproot", taproot),
    scriptRoot: scriptRoot === undefined ? undefined : bytes32("scriptRoot", scriptRoot),
  };
}

/** For the calls that release 0.3.0 lacks. */
function explainOldRelease(error: unknown): never {
  if (!(error instanceof KmsError && error.code === "UNIMPLEMENTED")) throw error;
  throw new KmsError(
    "UNIMPLEMENTED",
    `Schnorr signatures and MACs need 0.4.0 or later: upgrade novakms-agent and every node (${error.message})`,
  );
}

function associatedDataOf(options: CipherOptions): Uint8Array {
  const { associatedData: data = "" } = options;
  if (options.associatedData === undefined && "associatedData" in options)
    warnOnce(
      'associatedData is undefined, so the ciphertext is bound to nothing. Pass an id, or "" if you mean that',
    );
  const isInteger = typeof data === "bigint" || Number.isSafeInteger(data);
  return bytes("associatedData", isInteger ? `${data}` : (data as Data));
}

function cipherEntry(item: CipherItem) {
  const entry = typeof item === "string" || isUint8Array(item) ? { data: item } : item;
  refusePromise("items", item);
  checkNames("items", entry, ["data", "associatedData"]);
  return { input: bytes("data", entry.data), associatedData: associatedDataOf(entry) };
}

function keyName(channel: Channel, name: string, options: UserOptions = {}): string {
  // An undefined id is refused, or all users without an id would share one key.
  if ("user" in options) return userKey(name, options.user);
  if (channel.hasApp && typeof name === "string" && /^[^#]*@/.test(name))
    refuse(
      "name: has an @, which would select another key. Pass a user's id to wallet(), or as `user`",
    );
  return requestName(name);
}

function cipherFields(channel: Channel, name: string, options: CipherOptions) {
  return {
    name: keyName(channel, name, options),
    associatedData: associatedDataOf(options),
  };
}

function versionFields(channel: Channel, name: string, options: PublicKeyOptions & UserOptions) {
  const { version = 0 } = options;
  return { name: keyName(channel, name, options), version: uint32("version", version) };
}

async function macOf(
  channel: Channel,
  name: string,
  message: Data,
  version: number,
  options: UserOptions,
) {
  const request = {
    name: keyName(channel, name, options),
    version,
    message: bytes("message", message),
  };
  const made = await channel.call(METHOD.computeMac, request, options).catch(explainOldRelease);
  if (made.mac.length !== MAC_BYTES || (version !== 0 && made.version !== version))
    throw new KmsError("INTERNAL", "the node's MAC has the wrong length or version");
  return made.mac;
}

function exportMethod(channel: Channel, name: string, { key, raw }: PinnedKey): ExportMethod {
  return {
    async export(recipient, options = {}) {
      checkOptions(options);
      refusePromise("recipient", recipient);
      // The agent would cut it at a NUL. The message omits it, because it may be the user's secret key.
      if (typeof recipient !== "string" || !/^\s*age1\w+\s*$/i.test(recipient))
        refuse("recipient: must be one age recipient, age1...");
      const { version } = key;
      const made = await channel.call(METHOD.exportKey, { name, version, recipient }, options);
      if (!raw.equals(made.publicKey) || made.version !== version) throw keyChanged(key);
      return own(made.ageFile);
    },
  };
}

function signerOf(
  kms: KeyClient,
  channel: Channel,
  name: string,
  pinned: PinnedKey,
): Signer & SchnorrMethods & ExportMethod {
  return Object.assign(
    pin(pinned, (data, call) => kms.sign(name, data, call)),
    schnorrMethods(pinned, {
      getKey: (call) => kms.getSchnorrKey(name, call),
      sign: (digest, call) => kms.signSchnorr(name, digest, call),
    }),
    exportMethod(channel, name, pinned),
  );
}

function walletOf(signer: Signer & SchnorrMethods & ExportMethod): Wallet {
  return Object.assign(signer, { address: signer.publicKey.address });
}

/** The base class of Client. A new private member could collide with one of an application's subclass. */
export class KeyClient {
  protected constructor(protected readonly channel: Channel) {
    channel.belongTo(this);
  }

  /**
   * Creates a named key. Succeeds if it exists with the same type and `public`, so call it at every
   * start. Otherwise throws ALREADY_EXISTS.
   */
  async createKey(
    name: string,
    type: keys.KeyType,
    options: CreateKeyOptions = {},
  ): Promise<keys.CreatedKey> {
    checkOptions(options, "public", "expectedPublicKey", "generation");
    const request = {
      name: keyName(this.channel, name),
      type: choice("type", keys.KEY_TYPES, type),
      isPublic: flag("public", options.public),
      expectedPublicKey: expectedKey(options),
      optionalGeneration: optionalGeneration(options),
    };
    const { key, created } = await this.channel.call(METHOD.createKey, request, options);
    return { ...keys.keyInfoOf(key), isNew: created };
  }

  /** Returns a named key's type and versions, or throws NOT_FOUND. */
  async describeKey(name: string, options: CallOptions = {}): Promise<keys.KeyInfo> {
    checkOptions(options);
    const request = { name: keyName(this.channel, name) };
    return keys.keyInfoOf((await this.channel.call(METHOD.describeKey, request, options)).key);
  }

  /** Yields the named keys in the order of their names. The timeout applies to each page. */
  async *listKeys(options: CallOptions = {}): AsyncIterableIterator<keys.KeyInfo> {
    checkOptions(options);
    let after: string | undefined;
    do {
      const request = { after, limit: PAGE_NAMES };
      const page = await this.channel.call(METHOD.listKeys, request, options);
      yield* page.keys.map(keys.keyInfoOf);
      after = page.hasMore ? page.keys.at(-1)?.name : undefined;
    } while (after);
  }

  /** Adds a version. Without fromVersion, a retry after maybeExecuted can rotate twice. */
  async rotateKey(name: string, options: RotateKeyOptions = {}): Promise<keys.KeyInfo> {
    checkOptions(options, "fromVersion", "generation", "confirmReuse");
    const { fromVersion = 0 } = options;
    const request = {
      name: keyName(this.channel, name),
      fromVersion: uint32("fromVersion", fromVersion),
      confirmReuse: flag("confirmReuse", options.confirmReuse),
      optionalGeneration: optionalGeneration(options),
    };
    return keys.keyInfoOf((await this.channel.call(METHOD.rotateKey, request, options)).key);
  }

  /** Disables a version and all older ones. Only the application's owner can enable them again. */
  async disableKey(
    name: string,
    version: number,
    options: CallOptions = {},
  ): Promise<keys.KeyInfo> {
    checkOptions(options);
    const request = { name: keyName(this.channel, name), version: uint32("version", version) };
    const disabled = this.channel.call(METHOD.disableKey, request, options);
    return keys.keyInfoOf((await disabled.finally(() => this.channel.forgetWallets())).key);
  }

  /** Encrypts up to 1 MiB with the current version of an xaes-256-gcm key. */
  async encrypt(name: string, plaintext: Data, options: CipherOptions = {}): Promise<Bytes> {
    checkOptions(options, "user", "associatedData");
    const request = Object.assign(cipherFields(this.channel, name, options), {
      plaintext: bytes("plaintext", plaintext),
    });
    return own((await this.channel.call(METHOD.encrypt, request, options)).ciphertext);
  }

  /** Decrypts a result of encrypt, or an age file. Throws INVALID_ARGUMENT if it is not authentic. */
  async decrypt(name: string, ciphertext: Data, options: DecryptOptions = {}): Promise<Bytes> {
    checkOptions(options, "user", "associatedData", "version");
    const request = {
      ...cipherFields(this.channel, name, options),
      ...versionFields(this.channel, name, options),
      ciphertext: bytes("ciphertext", ciphertext),
    };
    return own((await this.channel.call(METHOD.decrypt, request, options)).plaintext);
  }

  /** Re-encrypts a ciphertext with the current version. The plaintext stays in the node. */
  async rewrap(name: string, ciphertext: Uint8Array, options: CipherOptions = {}): Promise<Bytes> {
    checkOptions(options, "user", "associatedData");
    const request = {
      ...cipherFields(this.channel, name, options),
      ciphertext: bytes("ciphertext", ciphertext),
    };
    return own((await this.channel.call(METHOD.rewrap, request, options)).ciphertext);
  }

  /** Returns a random key, and a ciphertext from which decrypt recovers it. */
  async generateDataKey(name: string, options: DataKeyOptions = {}): Promise<keys.DataKey> {
    checkOptions(options, "user", "associatedData", "length");
    const { length = 32 } = options;
    if (uint32("length", length) === 0) refuse("length: must be 16 to 1024 bytes");
    const request = { ...cipherFields(this.channel, name, options), length };
    const made = await this.channel.call(METHOD.generateDataKey, request, options);
    const visible = { ciphertext: own(made.ciphertext), version: made.version };
    return keys.withHidden(visible, "plaintext", made.plaintext);
  }

  /** Encrypts 1 to 256 items in one call. Returns the ciphertext or the error of each, in order. */
  batchEncrypt(name: string, items: readonly CipherItem[], options: UserOptions = {}) {
    return this.batchCipher(METHOD.batchEncrypt, name, items, options);
  }

  /** Decrypts 1 to 256 items in one call. Returns the plaintext or the error of each, in order. */
  batchDecrypt(name: string, items: readonly CipherItem[], options: UserOptions = {}) {
    return this.batchCipher(METHOD.batchDecrypt, name, items, options);
  }

  /** Rewraps 1 to 256 items in one call. Returns the ciphertext or the error of each, in order. */
  batchRewrap(name: string, items: readonly CipherItem[], options: UserOptions = {}) {
    return this.batchCipher(METHOD.batchRewrap, name, items, options);
  }

  /** Signs a digest of 32 bytes with a secp256k1 key, or a message with an ed25519 or p256 key. */
  async sign(
    name: string,
    data: Data,
    options: SignOptions & UserOptions = {},
  ): Promise<keys.Signature> {
    checkOptions(options, "user", "version", "isDigest");
    const isDigest = flag("isDigest", options.isDigest);
    const request = Object.assign(versionFields(this.channel, name, options), {
      input: bytes("data", data),
      isDigest,
    });
    const signed = await this.channel.call(METHOD.sign, request, options);
    return {
      signature: own(signed.signature),
      version: signed.version,
      type: keys.keyTypeOf(signed.type),
      publicKey: own(signed.publicKey),
    };
  }

  /**
   * Signs 32 bytes with a secp256k1 key, as in BIP 340. Prefer a signer's taproot(), schnorr() and
   * nostr(), which cannot mix up versions or tweaks.
   */
  async signSchnorr(
    name: string,
    digest: Uint8Array,
    options: SchnorrOptions & UserOptions = {},
  ): Promise<keys.SchnorrSignature> {
    checkOptions(options, "user", "version", "taproot", "scriptRoot");
    const request = Object.assign(
      versionFields(this.channel, name, options),
      tweakFields(options),
      {
        digest: bytes32("digest", digest),
      },
    );
    const signed = await this.channel
      .call(METHOD.signSchnorr, request, options)
      .catch(explainOldRelease);
    return {
      signature: own(signed.signature),
      version: signed.version,
      publicKey: own(signed.publicKey),
      xOnlyKey: own(signed.xOnlyKey),
    };
  }

  /** Returns the x-only key that verifies signSchnorr, and with `taproot` the output's address. */
  async getSchnorrKey(
    name: string,
    options: SchnorrKeyOptions & UserOptions = {},
  ): Promise<keys.SchnorrKey> {
    checkOptions(options, "user", "version", "taproot", "scriptRoot", "network");
    const { network = "mainnet" } = options;
    const request = {
      ...versionFields(this.channel, name, options),
      ...tweakFields(options),
      network: choice("network", keys.NETWORKS, network),
    };
    const key = await this.channel
      .call(METHOD.getSchnorrKey, request, options)
      .catch(explainOldRelease);
    const { version, hasOddY, address } = key;
    return {
      version,
      publicKey: own(key.publicKey),
      xOnlyKey: own(key.xOnlyKey),
      hasOddY,
      address,
    };
  }

  /**
   * Authenticates up to 1 MiB with the current version of an hmac-sha256 key. The 37 bytes name that
   * version, so verifyMac accepts them after a rotation.
   */
  async computeMac(name: string, message: Data, options: UserOptions = {}): Promise<Bytes> {
    checkOptions(options, "user");
    return own(await macOf(this.channel, name, message, 0, options));
  }

  /**
   * Returns the 32 bytes of HMAC-SHA-256, for a format that has no room for more. They do not name
   * their version, so verifyMac needs it too.
   */
  async computeBareMac(
    name: string,
    message: Data,
    version: number,
    options: UserOptions = {},
  ): Promise<Bytes> {
    checkOptions(options, "user");
    if (uint32("version", version) === 0)
      refuse("version: a bare MAC needs a version of 1 or more");
    return own(
      (await macOf(this.channel, name, message, version, options)).subarray(-BARE_MAC_BYTES),
    );
  }

  /**
   * Throws INVALID_ARGUMENT if the MAC is not authentic, and FAILED_PRECONDITION if its version is
   * retired or disabled. Other errors are no verdict on the MAC.
   */
  async verifyMac(
    name: string,
    message: Data,
    mac: Uint8Array,
    options: VerifyMacOptions = {},
  ): Promise<void> {
    checkOptions(options, "user", "version");
    refusePromise("mac", mac);
    if (!isUint8Array(mac)) refuse("mac: must be a Uint8Array; decode hex or base64 first");
    const request = Object.assign(versionFields(this.channel, name, options), {
      message: bytes("message", message),
      mac,
    });
    const { version } = await this.channel
      .call(METHOD.verifyMac, request, options)
      .catch(explainOldRelease);
    // An empty message parses as any response, and must not count as a verification.
    if (version === 0 || (request.version !== 0 && version !== request.version))
      throw new KmsError("INTERNAL", "the node's response lacks the MAC's version, or has another");
  }

  /** Returns the signer of one user's key. It needs a client from connect(). */
  async wallet(name: string, user: UserId, options: WalletOptions = {}): Promise<Wallet> {
    checkOptions(options, "version", "expectedPublicKey");
    if (!this.channel.hasApp)
      throw new KmsError("FAILED_PRECONDITION", "wallet() needs a client from connect()");
    const { version = 0, expectedPublicKey, signal, timeoutMs = 1 } = options;
    const child = userKey(name, user);
    const cache = !signal?.aborted && timeoutMs > 0 ? this.channel.wallets : undefined;
    const known = cache?.find(child, uint32("version", version), expectedKey(options));
    if (known) return walletOf(signerOf(this, this.channel, child, known));
    try {
      const rest = { expectedPublicKey, signal, timeoutMs: options.timeoutMs };
      const signer = await this.signer(child, version, rest);
      cache?.add(child, version, signer.publicKey);
      return walletOf(signer);
    } catch (error) {
      cache?.doubt(child, version);
      throw error;
    }
  }

  /**
   * Pins a version of a signing key, and its public key. After connect(), the default is the
   * application file's current version. Other clients need a version, and 0 pins the newest. The
   * second argument is the version, or options as for wallet.
   */
  async signer(
    name: string,
    version?: number | WalletOptions,
    options: SignerOptions = {},
  ): Promise<Signer & SchnorrMethods & ExportMethod> {
    checkOptions(options, "expectedPublicKey");
    const given: WalletOptions =
      typeof version === "object" && version !== null ? version : { version };
    checkOptions(given, "version", "expectedPublicKey");
    // A spread would drop an inherited expectedPublicKey, such as a getter of a class.
    const expected = expectedKey(given) ?? expectedKey(options);
    const { version: wanted = this.channel.hasApp ? 0 : undefined } = given;
    const { timeoutMs = options.timeoutMs, signal = options.signal } = given;
    const key = await this.getPublicKey(name, {
      version: uint32("version", wanted),
      timeoutMs,
      signal,
    });
    return signerOf(this, this.channel, name, pinnedKey(key, expected));
  }

  /** Returns a public key of this application, with the cluster's statement. */
  async getPublicKey(
    name: string,
    options: PublicKeyOptions & UserOptions = {},
  ): Promise<keys.PublicKey> {
    checkOptions(options, "user", "version");
    const request = versionFields(this.channel, name, options);
    return keys.publicKeyOf(await this.channel.call(METHOD.getPublicKey, request, options));
  }

  /** Returns the JSON Web Key Set of a signing key's enabled versions, oldest first. */
  async jwks(name: string, options: JwksOptions = {}): Promise<Jwks> {
    checkOptions(options, "kid");
    return jwks(this, name, options.kid ?? "version", this.retry(options));
  }

  /**
   * As getPublicKey, for any application. Throws NOT_FOUND unless the key was created as public. The
   * default version is the newest, whatever an application file says.
   */
  async getPublishedKey(
    appId: bigint | number,
    name: string,
    options: PublicKeyOptions = {},
  ): Promise<keys.PublicKey> {
    checkOptions(options, "version");
    const request = {
      appId: uint64("appId", appId),
      ...versionFields(this.channel, name, options),
    };
    const method = PublicKeyService.method.getPublishedKey;
    return keys.publicKeyOf(await this.channel.call(method, request, options));
  }

  /** Returns a secret that the application's owner or a delegate has stored, or throws NOT_FOUND. */
  async getSecret(name: string, options: CallOptions = {}): Promise<keys.Secret> {
    checkOptions(options);
    const request = { name: keyName(this.channel, name) };
    const { secret, value } = await this.channel.call(METHOD.getSecret, request, options);
    return keys.withHidden(keys.secretInfoOf(secret), "value", value);
  }

  /** Yields the secrets without their values, as listKeys does. */
  async *listSecrets(options: CallOptions = {}): AsyncIterableIterator<keys.SecretInfo> {
    checkOptions(options);
    let after: string | undefined;
    do {
      const request = { after, limit: PAGE_NAMES };
      const page = await this.channel.call(METHOD.listSecrets, request, options);
      yield* page.secrets.map(keys.secretInfoOf);
      after = page.hasMore ? page.secrets.at(-1)?.name : undefined;
    } while (after);
  }

  protected retry({ timeoutMs = this.channel.timeoutMs, signal }: CallOptions): Retry {
    return new Retry(timeoutMs, signal);
  }

  private async batchCipher(
    method: typeof METHOD.batchEncrypt,
    name: string,
    items: readonly CipherItem[],
    options: UserOptions,
  ): Promise<(Bytes | KmsError)[]> {
    checkOptions(options, "user");
    refusePromise("items", items);
    if (!Array.isArray(items)) refuse("items: must be an array");
    const request = { name: keyName(this.channel, name, options), entries: items.map(cipherEntry) };
    const response = await this.channel.call(method, request, options);
    return response.items.map((item) => itemError(item) ?? own(item.output));
  }
}
