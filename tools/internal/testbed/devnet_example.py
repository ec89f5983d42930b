# SPDX-License-Identifier: Apache-2.0
"""The application with which tests rehearse on a plain devnet: the README's program, and Foundry's cast
as an unchanged signer for AWS KMS. Both use the wallet of the README's user."""
from __future__ import annotations

import hashlib
import pathlib
import re
import shlex
import shutil

from devnet_base import ROOT, Failure
from devnet_chain import cast
from devnet_people import People

README = ROOT / "README.md"
TUTORIAL = ROOT / "docs/developers/tutorial.md"
LIBRARIES = "google", "h2", "hpack", "hyperframe"  # What pip installs with the SDK.
README_MESSAGE, README_CARD = b"paid in full", "4111 1111 1111 1111"
AGENT_OPTIONS = "--app", "novakms.app", "--aws-kms-port", "0"
# For each line of its input, it runs both programs and prints their output as one line. The credentials
# are dummies, and the agent names the endpoint.
SCRIPT = """\
export AWS_REGION=us-east-1 AWS_ACCESS_KEY_ID=dummy AWS_SECRET_ACCESS_KEY=dummy
export AWS_EC2_METADATA_DISABLED=true AWS_KMS_KEY_ID=alias/users~ada=40example.com
: "${AWS_ENDPOINT_URL_KMS:?}"
while read -r message; do
    echo "result:" $(/usr/bin/python3 app.py && cast wallet sign --aws "$message")
done
"""


def key_commands() -> list[str]:
    """Returns the README's commands that write the application file."""
    return re.findall(r"(?m)^build/bin/(novakmsctl app .*)", README.read_text())


def declare_keys(people: People) -> None:
    for line in key_commands():
        people.develop("env -u NOVAKMS_CLUSTER " + line)  # The file is bound later.


def write(folder: pathlib.Path) -> None:
    """Writes the programs, and beside them the Python SDK."""
    (folder / "app.py").write_text(re.findall(r"(?ms)^```python\n(.*?)^```", README.read_text())[0])
    (folder / "sign.sh").write_text(SCRIPT)
    packages = [ROOT / "src/sdk/python/novakms"]
    for name in LIBRARIES:
        packages += ROOT.glob(".cache/sdk/venv/lib/*/site-packages/" + name)
    if len(packages) != 1 + len(LIBRARIES):
        raise Failure("the SDK's libraries are missing: run src/sdk/setup python")
    for package in packages:
        shutil.copytree(package, folder / package.name)


def tutorial(language: str, step: int) -> list[str]:
    """Returns the examples of one of the tutorial's steps."""
    text = TUTORIAL.read_text().split(f"\n## {step}. ")[1].split("\n## ")[0]
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```", text)


def tutorial_service(rpc_url: str) -> str:
    """Returns the tutorial's program, with a devnet's RPC server in place of the public one."""
    source, count = re.subn(r'(?m)^RPC_URL = ".*"$', f'RPC_URL = "{rpc_url}"', tutorial("python", 3)[0])
    assert count == 1
    return source


def create_app(people: People) -> None:
    """The developer creates the first app and pins the application file; the operator serves the app."""
    people.develop('novakmsctl app create --owner "$OWNER" --send-with "$SEND"')
    people.ctl('app serve 2 --send-with "$SEND"')
    people.develop('novakmsctl app pin --app-id "$APP_ID" --owner "$OWNER" '
                   '--measurement "$MEASUREMENT" --origin kms.origin --role "$ROLE_ARN"')


def allow(people: People, image: pathlib.Path) -> None:
    """Takes an image file, or the output of its build."""
    people.develop(f'novakmsctl app allow {shlex.quote(str(image))} --send-with "$SEND"')


def address_in(result: str, message: str) -> str | None:
    """Returns the address in the script's line for a message, or None if a program has failed. Both
    signatures must be from that address."""
    if result.count("0x") < 2:
        return None
    found = re.fullmatch(rf"result: (0x\w{{40}}) (\w{{130}}) {README_CARD} (0x\w{{130}})\n", result)
    if found is None:
        raise Failure(f"the programs printed {result!r}")
    address, own, through_aws = found.groups()
    digest = "0x" + hashlib.sha256(README_MESSAGE).hexdigest()
    cast("wallet", "verify", "--address", address, "--no-hash", digest, "0x" + own)
    cast("wallet", "verify", "--address", address, message, through_aws)
    return address
