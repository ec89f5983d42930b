# SPDX-License-Identifier: Apache-2.0
"""The web server that terminates TLS for a host's enclaves: Caddy, with the platform's routing and
otherwise its own defaults. Everything is in one directory, and it listens on one loopback port."""
from __future__ import annotations

import json
import pathlib
from typing import Any

from devnet_base import ROOT, run

DOMAIN = "devnet.test"  # Its names lead somewhere only for the CONNECT proxies.


def prepare(directory: pathlib.Path, listen: str) -> list[str]:
    """Makes a certificate, caddy.pem, and the configuration; gives the command, to be run there."""
    run("openssl", "req", "-x509", "-nodes", "-days", "30", "-newkey", "ec", "-pkeyopt",
        "ec_paramgen_curve:prime256v1", "-subj", "/CN=" + DOMAIN, "-addext",
        "subjectAltName=DNS:*." + DOMAIN, "-out", str(directory / "caddy.pem"), "-keyout",
        str(directory / "caddy.key"))
    configure(directory, listen, 0)
    own = ROOT / ".cache/bin/caddy"
    return [str(own) if own.exists() else "caddy", "run", "--watch", "--config", "caddy.json"]


def configure(directory: pathlib.Path, listen: str, reloads: int) -> None:
    """https://384.devnet.test/ leads to the Unix socket 384.http in the directory, and what is the
    runtime's to 384.aux. A changed number makes a Caddy that runs reload."""
    server = {
        "@id": "after %d reloads" % reloads,
        "listen": [listen],
        "protocols": ["h1", "h2"],
        "automatic_https": {"disable": True},
        "tls_connection_policies": [{}],
        "routes": [
            {"match": [{"path": ["/.well-known/attestation*"]}], "terminal": True,
             "handle": [{"handler": "rewrite", "uri": "/.well-known/attestation"}, pass_to("aux")]},
            {"handle": [pass_to("http")]}]}
    key = {"certificate": "caddy.pem", "key": "caddy.key"}
    config = {"admin": {"disabled": True, "config": {"persist": False}},
              "storage": {"module": "file_system", "root": "caddy"},
              "apps": {"tls": {"certificates": {"load_files": [key]}},
                       "http": {"servers": {"platform": server}}}}
    new = directory / "caddy.json.new"
    new.write_text(json.dumps(config, indent=1) + "\n")
    new.replace(directory / "caddy.json")


def pass_to(port: str) -> dict[str, Any]:
    return {"handler": "reverse_proxy",
            "upstreams": [{"dial": "unix/{http.request.host.labels.2}." + port}]}
