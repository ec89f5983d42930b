# SPDX-License-Identifier: Apache-2.0
"""Chain sources as an operator sees them: cluster init, doctor and status."""
import contextlib
import http.server
import json
import re
import ssl
import subprocess
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from chain import Chain, Cluster, post
from chain_sources import Sources
from harness import DEADLINE_S, ROOT, eventually, plain_environment, program

CAS = "src/node/config/chain-sources.pem"
ARGUMENT = "ARG NOVA_KMS_CHAIN_SOURCES="


@pytest.fixture(scope="module")
def chain() -> Iterator[Chain]:
    with contextlib.closing(Chain()) as made:
        yield made


@pytest.fixture(scope="module")
def sources(chain: Chain) -> Iterator[Sources]:
    with Sources(chain) as made:
        yield made


class Clone:
    """An operator's checkout, set up for a cluster that reads Helios."""

    def __init__(self, home: Path, chain: Chain) -> None:
        self.home = home
        self.env = plain_environment({"HOME": str(home)})
        self.contract = "--rpc-url", chain.url, "--kms-registry", chain.kms
        for name in "Dockerfile", CAS, "src/node/keys/custodians.txt":
            (home / name).parent.mkdir(parents=True, exist_ok=True)
            (home / name).write_bytes((ROOT / name).read_bytes())
        assert "Add --chain-sources" in self.init(*self.contract).stderr

    def run(self, *words: object) -> "subprocess.CompletedProcess[str]":
        done = subprocess.run([program("novakmsctl"), *map(str, words)], cwd=self.home, text=True,
                              env=self.env, capture_output=True,
                              timeout=DEADLINE_S, check=False)
        print(done.stdout, done.stderr)
        return done

    def files(self) -> dict[str, str]:
        return {str(path.relative_to(self.home)): path.read_text()
                for path in self.home.rglob("*") if path.is_file()}

    def init(self, *words: object, code: int = 0) -> "subprocess.CompletedProcess[str]":
        before = self.files()
        done = self.run("cluster", "init", "kms.cluster", "--timeout", "60s", *words)
        assert done.returncode == code
        assert code == 0 or self.files() == before
        return done

    def adopt(self, urls: str, ca_file: object, code: int = 0) -> str:
        return self.init("--chain-sources", urls, "--chain-ca", ca_file, code=code).stderr


@pytest.fixture
def clone(tmp_path: Path, chain: Chain, sources: Sources) -> Clone:
    sources.heal()
    return Clone(tmp_path, chain)


def test_adopting_and_replacing_sources_changes_nothing_else(clone: Clone, sources: Sources) -> None:
    root = sources.ca_file.read_text()
    (clone.home / "ca.pem").write_text(sources.ca_file.with_suffix(".key").read_text() + root,
                                       encoding="utf-8-sig", newline="\r\n")
    before = clone.files()
    sources[1].set(state_lag_blocks=1)
    said = clone.adopt(sources.urls, "ca.pem")
    assert "1 CA certificate of --chain-ca" in said and "API key" not in said
    written = clone.files()[CAS]
    assert written.endswith("# CN=sources-ca\n" + root) and "PRIVATE" not in written

    def expected(urls: str) -> dict[str, str]:
        dockerfile = before["Dockerfile"].replace(ARGUMENT, ARGUMENT + urls)
        return {**before, CAS: written, "Dockerfile": dockerfile}
    assert clone.files() == expected(sources.urls)
    for key in "/v2/hunter2", "/v2/HUNTER2":
        done = clone.init("--chain-sources", sources.urls.replace(",", ", ") + key, "--json")
        assert json.loads(done.stdout)["chain_sources"] == [source.host for source in sources]
        assert "API key" in done.stderr and key not in done.stderr + done.stdout
        assert clone.files() == expected(sources.urls + key)
    assert "Helios" not in clone.init(*clone.contract).stderr
    assert clone.files() == expected(sources.urls + key)


@pytest.mark.parametrize("fault,text", [
    ({"dead": True}, "cannot connect"), ({"chain_id": 1}, "has chain 1,"),
    ({"limited": True, "retry_after_s": 3600}, "429, must be 200: over rate limit"),
    ({"time_shift_s": -3600}, "s old"), ({"time_shift_s": 3600}, "in the future"),
    ({"time_shift_s": 1}, "disagrees"), ({"forked": True}, "disagrees"),
    ({"ahead_blocks": 10000}, "no other source has its newest block")])
def test_only_the_faulty_source_is_blamed(clone: Clone, chain: Chain, sources: Sources,
                                          fault: dict[str, Any], text: str) -> None:
    sources[0].set(**fault)
    chain.pass_seconds(1)
    said = clone.adopt(sources.urls, sources.ca_file, code=5)
    blamed, = (line for line in said.splitlines() if "is unusable" in line)
    assert sources[0].host in blamed and text in blamed and "certificate" not in said


def test_the_freshest_source_is_not_blamed(clone: Clone, chain: Chain, sources: Sources) -> None:
    first = chain.block()[0]
    chain.pass_seconds(10)
    for source in sources[1], sources[2]:
        source.set(lag_blocks=chain.block()[0] - first)
    clone.adopt(sources.urls, sources.ca_file)


@contextlib.contextmanager
def gateway(sources: Sources, rewrite: Callable[[Any], Any]) -> Iterator[str]:
    """Yields the list, with its first source behind a gateway that rewrites requests."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            body = json.dumps(post(sources[0].plain, rewrite(request))).encode()
            self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(sources.ca_file.parent / "source-1.pem", sources.ca_file.parent / "source-1.key")
    with http.server.HTTPServer((sources[0].host, 0), Handler) as server:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever).start()
        try:
            yield sources.urls.replace(sources[0].address, f"{sources[0].host}:{server.server_port}")
        finally:
            server.shutdown()


def single_calls_at(block: str) -> Callable[[Any], Any]:
    def rewrite(request: Any) -> Any:
        if isinstance(request, dict) and request["method"] == "eth_call":
            request["params"][1] = block
        return request
    return rewrite


@pytest.mark.parametrize("text,rewrite", [
    ("batch of 3", lambda request: request[:2] if isinstance(request, list) else request),
    ("ignores the block hash", single_calls_at("latest")),
    ("keep the state", single_calls_at("0xffffff"))])
def test_a_source_must_offer_what_a_node_needs(clone: Clone, sources: Sources, text: str,
                                               rewrite: Callable[[Any], Any]) -> None:
    with gateway(sources, rewrite) as urls:
        assert text in clone.adopt(urls, sources.ca_file, code=5)


def test_a_short_state_window_is_enough(clone: Clone, chain: Chain, sources: Sources) -> None:
    """The common block leaves the other sources' windows while the first source is probed."""
    def advance(request: Any) -> Any:
        if isinstance(request, list):
            chain.rpc("anvil_mine", 100, 0)
        return request
    with gateway(sources, advance) as urls:
        clone.adopt(urls, sources.ca_file)


def test_the_default_authorities_are_public_ones(clone: Clone, sources: Sources) -> None:
    (clone.home / "kms.cluster").unlink()
    said = clone.init(*clone.contract, "--chain-sources", sources.urls, code=5).stderr
    assert said.count("is unusable") == 3 and "Let's Encrypt" in said and "--chain-ca" in said


def test_bad_input_is_refused(clone: Clone, sources: Sources) -> None:
    siblings = [source.url.replace(source.host, f"{name}.provider.localhost")
                for source, name in zip(sources, "ab")]
    for urls, text in ((sources[0].url, "3 to 5"), (sources.plain_urls, "https://"),
                       (sources.urls + "/$KEY", "may contain only"),
                       (",".join([*siblings, sources[2].url]), "both on provider.localhost")):
        assert text in clone.adopt(urls, sources.ca_file, code=2)
    root = sources.ca_file.read_text()
    for content, text in ("", "no certificate"), (root + root.replace("MII", "AAA"), "damaged"):
        (clone.home / "ca.pem").write_text(content)
        assert text in clone.adopt(sources.urls, "ca.pem", code=2)
    clone.init(*clone.contract, "--chain-ca", sources.ca_file, code=2)
    clone.init("--chain-sources", sources.urls, "--chain-id", 1, code=2)
    (clone.home / "kms.cluster").unlink()
    assert "--kms-generations" in clone.adopt(sources.urls, sources.ca_file, code=2)


def test_only_this_clusters_current_dockerfile_is_changed(clone: Clone, sources: Sources) -> None:
    own = clone.files()["Dockerfile"]
    for content, text in (((ROOT / "Dockerfile").read_text(), "top of the clone"),
                          (own.replace(ARGUMENT, ""), "Merge this release")):
        (clone.home / "Dockerfile").write_text(content)
        assert text in clone.adopt(sources.urls, sources.ca_file, code=1)


def test_doctor_and_status_show_each_source(clone: Clone, chain: Chain, sources: Sources) -> None:
    def ask(*words: str) -> str:
        return clone.run(*words, "--cluster", "kms.cluster").stdout

    def findings_at(*states: str) -> dict[str, Any]:
        def look() -> Any:
            said = json.loads(ask("doctor", "--json"))
            shown = [(source["host"], source["state"]) for node in said.get("instances", [])
                     for source in node["chain_sources"]]
            return shown == [(source.host, state) for source, state in zip(sources, states)] and said
        said = eventually(f"the sources are {states}", look, every_s=0.5)
        return {item["id"]: item for item in said["problems"] + said["advice"] if "source" in item["id"]}

    # Halfway through the upgrade that adopts sources: the new node gets the secret from the old one.
    with (contextlib.closing(Cluster(chain, 1)) as old,
          contextlib.closing(Cluster(chain, 1, old.host, **sources.env)) as cluster):
        clone.env.update(cluster.host.env)
        assert list(findings_at("ok", "ok", "ok")) == ["sources-off"]
        sources[1].set(limited=True)
        found = findings_at("ok", "failing", "ok")
        assert found["no-spare-source"]["severity"] == "critical"
        assert len(found["sources-off"]["instances"]) == len(found["no-spare-source"]["instances"]) == 1
        assert found["source-failed"]["detail"].endswith(f": {sources[1].host}.")
        assert f'nova_kms_chain_source_up{{source="{sources[1].host}"}} 0' in cluster.nodes[0].metrics()
        odyn: Any = cluster.nodes[0].odyn
        status = ["status", "--server", odyn.node_url]
        for command in ["doctor"], status:
            assert re.search(rf"source:? +{sources[1].host}  failing.*429", ask(*command))
        assert json.loads(ask(*status, "--json"))["chain_sources"][0]["head_block"] > 0
        sources.heal()
        assert list(findings_at("ok", "ok", "ok")) == ["sources-off"]
