# SPDX-License-Identifier: Apache-2.0
"""The actions of an application and of its owner. Each runs novakmsctl against a random node."""
from __future__ import annotations

import base64
from typing import Any

from devnet_chain import SAMPLE_APP_ID
from devnet_demo import note
from lifecycle_model import Key
from lifecycle_observe import DIGEST, reachable_keys, signer
from lifecycle_site import CONDITION, DONE, NOT_FOUND, OTHER, USAGE, Result, Site, eventually

VALUES = "value/"
REFUSALS = (OTHER, USAGE, NOT_FOUND, CONDITION)


def as_app(site: Site, *words: object, **how: Any) -> Result:
    how.setdefault("on", site.rng.choice(site.nodes))
    return site.ctl(*words, who=site.app, **how)


def as_owner(site: Site, *words: object) -> Result:
    return site.ctl(*words, "--app-id", SAMPLE_APP_ID, who=site.owner)


def some_text(site: Site) -> str:
    return "%08x" % site.rng.getrandbits(32)


def some_name(site: Site) -> str:
    """Prefers the first keys, so that they get long histories."""
    return site.rng.choice(["wallet-0", "wallet-0", "cards-0",
                            site.rng.choice(sorted(site.model.data.records))])


def derive(site: Site) -> None:
    path = f"path/{site.rng.randrange(3)}"
    generation = site.rng.choice([*site.model.retired, site.model.generation])
    site.model.see_derived(path, generation,
                           as_app(site, "derive", path, "--generation", generation)["key"])


def read(site: Site, name: str) -> Result:
    """A consistent read must agree with the model at once."""
    found = as_app(site, "get", name, "--consistent", expect=(DONE, NOT_FOUND))
    value = base64.b64decode(found["value"]).decode() if found.status == DONE else None
    site.model.compare("value", {name: value}, {name: site.model.data.values.get(name)})
    return found


def write(site: Site) -> None:
    name, values = VALUES + site.rng.choice("abc"), site.model.data.values
    if name in values and site.rng.random() < 0.4:
        as_app(site, "delete", name, "--durability", "quorum")
        del values[name]
    else:
        values[name] = some_text(site)
        as_app(site, "put", name, values[name], "--durability", "quorum")
    read(site, name)


def lock(site: Site) -> None:
    """The lock passes to a new holder, who is refused until the previous holder has released it."""
    holder = some_text(site)
    acquire = ("put", "lock", holder, "--if-version", "absent", "--or-same", "--ttl", "1d")
    if "lock" in site.model.data.values:
        as_app(site, *acquire, expect=(CONDITION,))
        as_app(site, "delete", "lock", "--if-version", read(site, "lock")["version"])
    site.model.see_token(int(as_app(site, *acquire)["version"].split("-")[0]))
    site.model.data.values["lock"] = holder


def secret(site: Site) -> None:
    name, secrets = "TOKEN_" + site.rng.choice("AB"), site.model.data.secrets
    if name in secrets and site.rng.random() < 0.4:
        as_owner(site, "secret", "delete", name)
        del secrets[name]
    else:
        secrets[name] = some_text(site)
        as_owner(site, "secret", "set", name, secrets[name])
    site.model.log("secret.set" if name in secrets else "secret.deleted", name)


def adopt(site: Site, key: Key, changed: Result, is_confirmed: bool = False) -> None:
    """Uses the version that a command has added, and keeps its public key or a ciphertext."""
    if changed.status == DONE:
        found = Key(changed["name"], changed["newest_version"], changed["generation"])
        site.model.require("exit", found == key, f"the new key is {found}, and must be {key}")
    else:
        site.model.require("exit", changed.may_be_repeat, f"{key} is refused: {changed.err}")

    def use() -> bytes:
        used = site.ctl("sign" if key.is_wallet else "encrypt", key.name, who=site.app, on=site.nodes[0],
                        stdin=DIGEST if key.is_wallet else str(key))
        site.model.require("data", used["version"] == key.version, f"{key} is not the one in use")
        if key.is_wallet:
            return bytes.fromhex(used["public_key"])
        return base64.b64decode(used["ciphertext"])

    note(f"{key} is added" + (", with a confirmation" if is_confirmed else ""))
    site.model.add_version(key, eventually(use), is_confirmed)


def create(site: Site, name: str) -> None:
    """Creates a key as at every start. Its name ends with its first generation."""
    model, key = site.model, Key(name, 1, int(name.split("-")[1]))
    words = ("key", "create", name, "--type", "secp256k1" if key.is_wallet else "xaes-256-gcm")
    created = as_app(site, *words, expect=(DONE, *REFUSALS))
    if name in model.data.records:
        model.require("exit", created.status == DONE and not created["created"],
                      f"{name} exists, but creating it returns {created.out}")
        return
    if created.status == DONE:
        key = key._replace(generation=model.generation)
    else:
        model.see_caution(name)
        if key.is_wallet and key in model.made and site.rng.random() < 0.5:
            created = as_app(site, *words, "--expected-public-key", model.made[key].hex())
        else:
            created = as_app(site, *words, "--generation", key.generation)
    adopt(site, key, created)
    if key.is_wallet:
        as_app(site, *words, "--expected-public-key", model.made[key].hex())


def create_key(site: Site) -> None:
    create(site, f"{site.rng.choice(('wallet', 'cards'))}-{site.model.generation}")


def restart(site: Site) -> None:
    for name in sorted({"wallet-0", "cards-0", *(key.name for key in site.model.made)}):
        create(site, name)


def rotate_key(site: Site, name: str | None = None) -> None:
    """Follows the manual's recipe, and confirms only when a node asks for it. Half of the confirmations
    bring a lost version back; the others give its number to a new key."""
    model = site.model
    last = model.newest(name or some_name(site))
    key = Key(last.name, last.version + 1, model.generation)
    words = ("key", "rotate", key.name, "--from-version", last.version)
    rotated = as_app(site, *words, *site.rng.choice([(), ("--generation", key.generation)]),
                     expect=(DONE, *REFUSALS))
    must_confirm = "confirm_reuse: is required" in rotated.err
    if must_confirm:
        model.see_caution(key.name)
        lost = [found for found in model.generations_of(*key[:2]) if found >= last.generation]
        if lost and site.rng.random() < 0.5:
            key = key._replace(generation=lost[0])
        rotated = as_app(site, *words, "--generation", key.generation, "--confirm-reuse")
    adopt(site, key, rotated, must_confirm)


def disable_key(site: Site, name: str | None = None) -> None:
    name = name or some_name(site)
    record = site.model.data.records[name]
    version = min(record.lowest_enabled, len(record.generations))
    as_app(site, "key", "disable", name, "--version", version)
    note(f"version {version} of {name} is disabled")
    if version == record.lowest_enabled:
        site.model.log("key.disabled", name, version)
    record.lowest_enabled = version + 1


def enable_key(site: Site) -> None:
    name, record = max(site.model.data.records.items(), key=lambda item: item[1].lowest_enabled)
    as_owner(site, "key", "enable", name, "--version", 1)
    if record.lowest_enabled > 1:
        site.model.log("key.enabled", name, 1)
    record.lowest_enabled = 1


def use_key(site: Site) -> None:
    """Signs with, or decrypts and rewraps a ciphertext of, any key that was ever made."""
    model = site.model
    key, name = site.rng.choice(sorted(reachable_keys(site).items()))
    expect = (DONE, *REFUSALS)
    if key.is_wallet:
        used = as_app(site, "sign", name, "--version", key.version, stdin=DIGEST, expect=expect)
        model.see_use(key, used.err if used.status != DONE else
                      signer(bytes.fromhex(used["public_key"]), bytes.fromhex(used["signature"])))
        return
    ciphertext = base64.b64encode(model.made[key]).decode()
    must_move = model.is_in_record(key) and not model.is_disabled(key)
    moved = as_app(site, "rewrap", key.name, stdin=ciphertext, expect=(DONE,) if must_move else expect)
    if moved.status == DONE:
        model.see_rewrap(key, moved["version"])
        name, ciphertext = key.name, moved["ciphertext"]
    used = as_app(site, "decrypt", name, stdin=ciphertext, expect=expect)
    model.see_use(key, used.err if used.status != DONE else base64.b64decode(used["plaintext"]))
