// SPDX-License-Identifier: Apache-2.0
// Lets a busy program open known wallets without a call (docs/developers/sdk.md, Signers).
//
// All users of a key share its versions and disables. One user's public key from a node therefore
// confirms the known keys of all others, for a moment.
import { now } from "./clock";
import { own } from "./convert";
import type { PublicKey } from "./keys";
import type { PinnedKey } from "./signer";

const WALLETS_MAX = 10_000;
const CONFIRMED_MS = 10;
const CONFIRMING_MS = 100; // The limit while another caller is asking a node.

/** A key, at the version that callers ask for. */
interface Parent {
  /** What the node returned for that version. */
  readonly identity: string;
  confirmedAt: number;
  validMs: number;
}

/** In each method, `name` is the user's child key, and `version` is 0 for the current version. */
export class WalletCache {
  private readonly parents = new Map<string, Parent>();
  /** Only their keys: a wallet would keep its client from being collected. */
  private readonly wallets = new Map<string, PinnedKey & { parent: Parent }>();

  /** If this returns undefined, the caller must ask a node, and call `add` or `doubt`. */
  find(name: string, version: number, expected?: Uint8Array): PinnedKey | undefined {
    const known = this.wallets.get(`${version} ${name}`);
    if (!known) return undefined;
    const { parent, key, raw } = known;
    if (now() - parent.confirmedAt >= parent.validMs) {
      if (parent.validMs > 0) parent.validMs = CONFIRMING_MS;
      return undefined;
    }
    // A caller may have overwritten the wallet's bytes.
    return raw.equals(key.raw) && (!expected || raw.equals(expected)) ? known : undefined;
  }

  add(name: string, version: number, key: PublicKey): void {
    const id = `${version} ${name}`;
    const identity = `${key.appId} ${key.type} ${key.version} ${key.generation}`;
    const known = this.wallets.get(id);
    let parent = this.parents.get(parentId(name, version));
    if (parent?.identity !== identity || (known?.parent === parent && !known.raw.equals(key.raw))) {
      this.doubt(name, version); // Nothing confirms the replaced parent's wallets again.
      parent = { identity, confirmedAt: 0, validMs: 0 };
      this.parents.set(parentId(name, version), parent);
    }
    parent.confirmedAt = now();
    parent.validMs = CONFIRMED_MS;
    this.wallets.set(id, { parent, key, raw: own(key.raw) });
    if (this.wallets.size > WALLETS_MAX) {
      this.wallets.clear();
      this.parents.clear();
    }
  }

  /** No wallet of this parent is found until a node returns one. */
  doubt(name: string, version: number): void {
    const parent = this.parents.get(parentId(name, version));
    if (parent) parent.validMs = 0;
  }
}

function parentId(name: string, version: number): string {
  return `${version} ${name.slice(0, name.indexOf("#"))}`;
}
