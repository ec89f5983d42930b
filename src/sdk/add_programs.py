# SPDX-License-Identifier: Apache-2.0
"""Makes a wheel for Linux from a pure wheel. src/sdk/package runs it.

    add_programs.py WHEEL FILES_DIR OUT_DIR [x86_64|aarch64]

Installers put FILES_DIR/bin/* on the PATH as they are, so no wrapper stands between a caller and a
program. The other files go into the wheel's .dist-info directory.
"""
import base64
import csv
import hashlib
import io
import sys
import zipfile
from pathlib import Path

# Static programs need no C library, so one wheel serves glibc and musl.
PLATFORMS = ["manylinux2014", "manylinux_2_17", "musllinux_1_1"]
PURE_TAG = b"Tag: py3-none-any\n"


def record(files: dict[str, bytes], own_name: str) -> bytes:
    text = io.StringIO()
    rows = csv.writer(text, lineterminator="\n")
    for name, data in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
        rows.writerow([name, "sha256=" + digest, len(data)])
    rows.writerow([own_name, "", ""])
    return text.getvalue().encode()


def main(wheel: Path, added: Path, out: Path, machine: str = "x86_64") -> None:
    platforms = [f"{platform}_{machine}" for platform in PLATFORMS]
    stem = wheel.name.removesuffix("-py3-none-any.whl")
    info, scripts = f"{stem}.dist-info/", f"{stem}.data/scripts/"
    with zipfile.ZipFile(wheel) as pure:
        files = {name: pure.read(name) for name in pure.namelist() if name != info + "RECORD"}
        date = pure.getinfo(info + "WHEEL").date_time
    for path in sorted(added.rglob("*")):
        if path.is_file():
            is_program = path.parent == added / "bin"
            name = scripts + path.name if is_program else info + str(path.relative_to(added))
            files[name] = path.read_bytes()
    assert PURE_TAG in files[info + "WHEEL"]
    tags = "".join(f"Tag: py3-none-{platform}\n" for platform in platforms)
    files[info + "WHEEL"] = files[info + "WHEEL"].replace(PURE_TAG, tags.encode())
    files[info + "RECORD"] = record(files, info + "RECORD")
    with zipfile.ZipFile(out / f"{stem}-py3-none-{'.'.join(platforms)}.whl", "w") as made:
        for name in sorted(files, key=lambda name: name.startswith(info)):
            entry = zipfile.ZipInfo(name, date)
            entry.external_attr = (0o100755 if name.startswith(scripts) else 0o100644) << 16
            made.writestr(entry, files[name], zipfile.ZIP_DEFLATED)


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]), Path(sys.argv[3]), *sys.argv[4:])
