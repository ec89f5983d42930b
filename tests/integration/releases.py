# SPDX-License-Identifier: Apache-2.0
"""Builds the node of another commit in .cache/releases/, for tools that run older nodes."""
import pathlib
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]


def run(*command: str | pathlib.Path) -> str:
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          check=False)
    if done.returncode != 0:
        sys.exit("%s failed:\n%s" % (" ".join(map(str, command[:3])), done.stdout[-3000:]))
    return done.stdout


def source(commit: str) -> pathlib.Path:
    """Returns the directory with the files of a commit."""
    name = run("git", "-C", ROOT, "rev-parse", "--verify", commit + "^{commit}").strip()
    tree = ROOT / ".cache/releases" / name
    if not (tree / "src").exists():
        tree.mkdir(parents=True, exist_ok=True)
        archive = subprocess.run(("git", "-C", ROOT, "archive", name), stdout=subprocess.PIPE,
                                 check=True)
        subprocess.run(("tar", "-x", "-C", tree), input=archive.stdout, check=True)
    return tree


def build(commit: str, *targets: str) -> str:
    """Returns the path of a commit's nova-kms. Also builds the other targets."""
    tree = source(commit)
    run(tree / "tools/setup")  # The commit may need other packages.
    # This checkout's build_tree adds the compiler cache. A commit ignores options that it does not know.
    run("bash", "-c", 'set -euo pipefail; . "$0"; ROOT=$1; build_tree "$ROOT/build" "${@:2}"',
        ROOT / "tools/internal/lib.sh", tree.resolve(), "-DNOVA_TESTS=OFF", "-DNOVA_LTO=OFF",
        "-DNOVA_LINES_ONLY=ON", "--", "nova-kms", *targets)
    return next(str(path) for path in (tree / "build").rglob("nova-kms") if path.is_file())
