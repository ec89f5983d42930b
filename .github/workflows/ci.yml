# SPDX-License-Identifier: Apache-2.0
# One job for each stage of .ci/run. See docs/reference/contributing.md#continuous-integration.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  # These two start the full run.
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      stages: ${{ steps.list.outputs.stages }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - id: list
        env:
          FULL: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && '--full' || '' }}
        run: echo "stages=$(.ci/run --list ${FULL:+"$FULL"} | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"
  stage:
    name: ${{ matrix.stage }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.list.outputs.stages) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      # Other systems skip the static checks that depend on a tool's version.
      image: debian:12
      # The tests create namespaces and lock memory. An init process reaps the servers that they detach.
      options: --privileged --init
    steps:
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git procps
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Limit address randomization to what Debian 12's sanitizers support
        run: sysctl -w vm.mmap_rnd_bits=28
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # Older releases are built from the history.
          persist-credentials: false
      - if: matrix.stage == 'mbedtls-4' || matrix.stage == 'rust'
        run: apt-get install -y --no-install-recommends bzip2 curl
      - if: matrix.stage == 'mbedtls-4'
        uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - if: matrix.stage == 'rust'
        uses: dtolnay/rust-toolchain@stable
        with:
          components: clippy, rustfmt
      - run: .ci/run ${{ matrix.stage }}
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: logs-${{ matrix.stage }}-${{ github.run_attempt }}
          path: |
            build*/build.log
            build*/logs/
            build*/reports/
            build-fuzz/crashes/
