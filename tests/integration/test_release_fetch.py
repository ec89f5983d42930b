# SPDX-License-Identifier: Apache-2.0
"""The release's pinned sources, from a local stand-in for Debian's pool and snapshot archive."""
import hashlib
import http.server
import os
import pathlib
import subprocess
import threading

import pytest

from harness import DEADLINE_S, ROOT, plain_environment

pytestmark = pytest.mark.skipif(not os.path.exists("/usr/lib/apt/apt-helper"), reason="needs apt")

PINNED, ALTERED = b"the pinned source", b"an altered source"
PATH, TIME = "pool/main/x/x/x_1.orig.tar.bz2", "20261030T000000Z"


def run(script: str, *words: object, pool: bytes | None,
        snapshot: bytes | None) -> tuple[subprocess.CompletedProcess[str], list[str]]:
    """Also returns the paths that were requested. None is a missing file."""
    requests = []

    class Archive(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            requests.append(self.path)
            body = {"debian": pool, "file": snapshot}.get(self.path.split("/")[1])
            if self.path.startswith("/archive/"):
                self.send_response(302)
                self.send_header("Location", "/file/1")
            else:
                self.send_response(200 if body else 404)
            self.send_header("Content-Length", str(len(body or b"")))
            self.end_headers()
            self.wfile.write(body or b"")

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Archive) as server:
        url = f"http://127.0.0.1:{server.server_port}"
        env = {"DEBIAN_MIRROR": url + "/debian", "SNAPSHOT_MIRROR": url, "no_proxy": "127.0.0.1"}
        thread = threading.Thread(target=server.serve_forever, args=(0.02,))
        thread.start()
        try:
            return subprocess.run([str(ROOT / "tools/release" / script), *map(str, words)], text=True,
                                  env=plain_environment(env), capture_output=True, timeout=DEADLINE_S,
                                  check=False), requests
        finally:
            server.shutdown()
            thread.join()


@pytest.mark.parametrize("pool, snapshot", [(PINNED, None), (None, PINNED), (ALTERED, PINNED),
                                            (ALTERED, None), (None, ALTERED), (None, None)])
def test_only_the_pinned_content_is_accepted(pool: bytes | None, snapshot: bytes | None,
                                             tmp_path: pathlib.Path) -> None:
    out, sha256 = tmp_path / "out", hashlib.sha256(PINNED).hexdigest()
    done, requests = run("fetch", PATH, sha256, TIME, out, pool=pool, snapshot=snapshot)
    assert requests[0] == "/debian/" + PATH
    assert (f"/archive/debian/{TIME}/{PATH}" in requests) == (pool != PINNED)
    if PINNED in (pool, snapshot):
        assert done.returncode == 0 and out.read_bytes() == PINNED, done.stderr
    else:
        assert done.returncode == 1 and not out.exists() and "with SHA-256 " + sha256 in done.stderr


def test_an_empty_checksum_does_not_switch_the_check_off(tmp_path: pathlib.Path) -> None:
    done, requests = run("fetch", PATH, "", TIME, tmp_path / "out", pool=ALTERED, snapshot=ALTERED)
    assert (done.returncode, requests) == (2, [])


def test_mbedtls_is_not_built_from_another_tarball(tmp_path: pathlib.Path) -> None:
    done, _ = run("mbedtls", tmp_path, pool=ALTERED, snapshot=ALTERED)
    assert done.returncode == 1 and "with SHA-256" in done.stderr.splitlines()[-1]
    assert not list(tmp_path.iterdir())
