# SPDX-License-Identifier: Apache-2.0
"""Taking and restoring backups: docs/operators/backup.md."""
from __future__ import annotations

import shutil

import lifecycle_app as app
import lifecycle_custodians as custodians
from devnet_chain import ADMIN, SAMPLE_APP_ID
from devnet_demo import note
from lifecycle_doctor import Finding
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


def permit(site: Site) -> None:
    """Creates the backup key and its permission, which doctor's commands assume."""
    wallet = site.ctl("identity", "new", "backup.key", as_json=False).out.split()[0]
    site.ctl("permit", wallet, "--ttl", "30d", "--out", "permission", who=site.owner)


def take(site: Site) -> None:
    await_audit(site)
    before = site.model.snapshot()
    with Load(site) as load:
        backup = keep(site, site.ctl("backup", "kms.backup", who=site.owner), before)
    backup.concurrent = load.written
    site.model.require("exit", backup.is_proven, "a healthy cluster's backup is not proven")


def save(site: Site, finding: Finding) -> list[Backup]:
    """Takes an unproven backup of each node that the finding names."""
    def attempt() -> Result:
        taken = site.ctl(*words, expect=ANY, is_advised=True)
        site.model.require("stranded", taken.status == DONE,
                           f"no node serves, and the data cannot leave {node['name']}: {taken.err}")
        return taken

    saved = []
    for node, words in zip(finding.nodes, finding.commands("backup"), strict=True):
        taken = eventually(attempt)
        if taken.status == DONE:
            saved.append(keep(site, taken, site.model.snapshot()))
    return saved


def put_back(site: Site, backup: Backup) -> None:
    """Makes this the newest backup that the operator still has."""
    note(f"kms.backup is {backup.file}")
    shutil.copy(site.net.dir / backup.file, site.net.dir / "kms.backup")


def restore(site: Site, step: Finding, backups: list[Backup]) -> None:
    """The printed files must yield the last of the backups, in any order. Without any, it resumes."""
    if backups:
        verb, *words = step.command("restore")
        files = sorted(path.name for word in words for path in site.net.dir.glob(word))
        files = site.rng.sample(files, len(files))
        custodians.accept_backups(site, files)
        note("the owner restores " + ", ".join(files))
        for line in site.ctl(verb, *files, "--yes", who=site.owner, is_advised=True).err.splitlines():
            note(line)
    else:
        note("the owner resumes without a backup")
        words = step.advises("no backup at all, use `(.*?)`")[1].split()
        text = site.ctl(*words, is_advised=True)["text"]
        signature = site.net.chain.rpc("personal_sign", "0x" + text.encode().hex(), ADMIN)
        site.ctl(*words, "--signature", signature, is_advised=True)
    site.model.restore(backups[-1] if backups else None,
                       eventually(lambda: read_values(site, site.nodes[0])))


def restore_selected(site: Site) -> None:
    backup = site.rng.choice(site.model.backups)
    values = {name: value for name, value in backup.data.values.items() if name.startswith(app.VALUES)}
    custodians.accept_backups(site, [backup.file])
    note(f"the owner restores {len(values)} values of {backup.file}")
    site.ctl("restore", backup.file, "--app-id", SAMPLE_APP_ID, "--prefix", app.VALUES, "--yes",
             who=site.owner, expect=(DONE if values else NOT_FOUND,))
    site.model.data.values.update(values)
