# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2034 # The scripts that source this use the variables.
# Shared settings of the scripts in src/sdk, which source it after `set -euo pipefail`.

# shellcheck source=tools/internal/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../tools/internal/lib.sh"

SDK=$ROOT/src/sdk
VENV=$ROOT/.cache/sdk/venv
VERSION=$(sed -nE 's/^project\(.* VERSION ([0-9.]+) .*/\1/p' "$ROOT/CMakeLists.txt")

# Debian's Go comes before any other: Debian 12's is the oldest that the SDK promises.
export PATH=$ROOT/.cache/bin:$SDK/typescript/node_modules/.bin:/usr/lib/go/bin:$PATH
export CGO_ENABLED=0 GOFLAGS=-buildvcs=false PYTHONDONTWRITEBYTECODE=1
unset GOROOT
