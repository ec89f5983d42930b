# SPDX-License-Identifier: Apache-2.0
"""Taking and restoring backups: docs/operators/backup.md."""
from __future__ import annotations

import shutil

import lifecycle_app as app
from devnet_chain import ADMIN, SAMPLE_APP_ID
from devnet_demo import note
from devnet_ways import Node
from lifecycle_load import Load
from lifecycle_model import Backup, Data
from lifecycle_observe import await_audit, read_values
from lifecycle_site import ANY, DONE, NOT_FOUND, Result, Site, eventually


def keep(site: Site, taken: Result, data: Data) -> Backup:
    """Copies the file, because the next backup replaces it."""
    backup = Backup(f"backup-{len(site.model.backups) + 1}", site.model.restore_count, taken["proven"],
                    taken["records"], data)
    shutil.copy(site.net.dir / taken["file"], site.net.dir / backup.file)
    site.model.backups.append(backup)
    note(f"{backup.file} has {backup.record_count} records" + ("" if backup.is_proven else ", unproven"))
    return backup


def take(site: Site) -> None:
    await_audit(site)
    before = site.model.snapshot()
    with Load(site) as load:
        backup = keep(site, site.ctl("backup", "kms.backup", who=site.owner), before)
    backup.concurrent = load.written
    site.model.require("exit", backup.is_proven, "a healthy cluster's backup is not proven")


def save(site: Site, nodes: list[Node]) -> list[Backup]:
    """Takes an unproven backup of each node."""
    def attempt() -> Result:
        taken = site.ctl("backup", node["name"], "--unproven", who=site.owner, on=node, expect=ANY)
        site.model.require("stranded", taken.status == DONE,
                           f"no node serves, and the data cannot leave {node['name']}: {taken.err}")
        return taken

    saved = []
    for node in nodes:
        taken = eventually(attempt)
        if taken.status == DONE:
            saved.append(keep(site, taken, site.model.snapshot()))
    return saved


def restore(site: Site, backups: list[Backup]) -> None:
    """Restores files of one history, of which the last is the newest, or resumes without any."""
    if backups:
        files = site.rng.sample([backup.file for backup in backups], len(backups))
        note("the owner restores " + ", ".join(files))
        for line in site.ctl("restore", *files, "--yes", who=site.owner).err.splitlines():
            note(line)
    else:
        note("the owner resumes without a backup")
        text = site.ctl("recovery", "resume")["text"]
        signature = site.net.chain.rpc("personal_sign", "0x" + text.encode().hex(), ADMIN)
        site.ctl("recovery", "resume", "--signature", signature)
    site.model.restore(backups[-1] if backups else None,
                       eventually(lambda: read_values(site, site.nodes[0])))


def restore_selected(site: Site) -> None:
    backup = site.rng.choice(site.model.backups)
    values = {name: value for name, value in backup.data.values.items() if name.startswith(app.VALUES)}
    note(f"the owner restores {len(values)} values of {backup.file}")
    site.ctl("restore", backup.file, "--app-id", SAMPLE_APP_ID, "--prefix", app.VALUES, "--yes",
             who=site.owner, expect=(DONE if values else NOT_FOUND,))
    site.model.data.values.update(values)
