# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# What the scripts that build a library for the release share. They source it after `set -euo pipefail`, with
# the directory to install into as $1, and continue in an empty temporary directory. Further arguments replace the
# compiler flags for optimization and hardening.
prefix=$(realpath -m "${1:?name the directory to install into}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
chmod 755 "$work" # apt downloads as its own user.
cd "$work" || exit

flags="-O2 -D_FORTIFY_SOURCE=3 -fstack-protector-strong -fstack-clash-protection -ftrivial-auto-var-init=zero"
[ $# = 1 ] || flags=${*:2}
flags+=" -ffunction-sections -fdata-sections -ffile-prefix-map=$work/="
[ "$(uname -m)" != x86_64 ] || flags+=" -fcf-protection=full"

# build_library CMAKE-OPTION...: builds source/ with $flags, and installs it.
build_library() {
    cmake -S source -B build -G Ninja "-DCMAKE_INSTALL_PREFIX=$prefix" -DCMAKE_INSTALL_LIBDIR=lib \
        "-DCMAKE_C_FLAGS=$flags" -DCMAKE_POSITION_INDEPENDENT_CODE=ON "$@"
    ninja -C build install
}

# describe_library NAME VERSION COPYRIGHT-FILE [PACKAGE-URL SOURCE-URL]: records what dpkg would know about a
# package, for tools/release/install. The URLs are for a source that is not a package of this Debian release.
# PREFIX/component is written last, so it also shows that the installation is complete.
describe_library() {
    cp "$3" "$prefix/copyright"
    echo "$1 $2 $prefix/copyright ${*:4}" >"$prefix/component"
}
