# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# What tools/package and src/sdk/package require of a static program. Source it after tools/internal/lib.sh.

# check_static DIR x86_64|aarch64 PROGRAM VERSION: DIR is a result of tools/release/install.
check_static() {
    local path=$1/bin/$3 documents=$1/share/doc/$3 headers printed
    local -A names=([x86_64]=x86-64 [aarch64]=aarch64)
    [[ -f $path && -x $path ]] || die "$path is missing or not executable: name a result of tools/release/image --keep"
    headers=$(LC_ALL=C readelf --wide --file-header --program-headers --dynamic "$path") ||
        die "$path is not an ELF program"
    grep -qi "Machine:.*${names[$2]}" <<<"$headers" || die "$path is not built for ${names[$2]}"
    [[ $headers != *INTERP* && $headers != *'(NEEDED)'* ]] ||
        die "$path is dynamically linked: the packages need static programs"
    [ -f "$documents/NOTICE" ] || die "$documents/NOTICE is missing: that folder has the licenses of $3"
    if [ "$2" = x86_64 ]; then
        printed=$("$path" --version)
        [ "${printed%%$'\n'*}" = "$3 $4" ] || die "$path is '${printed%%$'\n'*}', not '$3 $4'"
        return
    fi
    # A cross-compiled program cannot run here, but its SBOM has its hash and version.
    grep -qF "$(sha256sum <"$path" | cut -d ' ' -f 1)" "$documents/sbom.cdx.json" || die "$path differs from its SBOM"
    grep -qF "\"name\": \"$3\", \"version\": \"$4\"" "$documents/sbom.cdx.json" || die "$path is not version $4"
}
