#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# House rules that no compiler checks. Run from anywhere; prints each breach and exits 1.
# A line that ends in "TIDY-OK: reason" is exempt, and the reason is required.
set -euo pipefail
cd "$(dirname "$0")/.."
bad=0
pure=(src/core src/lib/attestation src/lib/wire src/lib/base/auth_*)

# ban REGEX WHY PATH...: code lines only; comment lines may name what is banned.
ban() {
    local re=$1 why=$2 hits paths=() path
    shift 2
    for path in "$@"; do [ ! -e "$path" ] || paths+=("$path"); done
    [ ${#paths[@]} -gt 0 ] || return 0
    hits=$(grep -rnE --include='*.[ch]' -e "$re" "${paths[@]}" |
        grep -vE 'TIDY-OK: .|^[^:]+:[0-9]+:[[:space:]]*(/\*|\*|//)' || true)
    [ -z "$hits" ] || {
        printf '%s\n    ^ %s\n' "$hits" "$why"
        bad=1
    }
}

word='(^|[^_[:alnum:].>])' # Where a call of a plain function starts.
ban "$word(strcpy|stpcpy|strcat|strncat|v?sprintf|strtok|gets|atoi|atol|atoll|s?rand|random|alloca)\(" \
    'banned function' src tools tests
ban "${word}(strncpy|strtod|strtof|scanf|sscanf|fscanf|system|popen|mktemp|tmpnam)\(" 'banned function' src tools
ban "$word(localtime|gmtime|asctime|ctime|inet_ntoa|gethostbyname|getservbyname|getpw(nam|uid)|ttyname|setenv|putenv)\(" \
    'not safe with threads' src tools
ban "$word(memcmp|bcmp)\(" 'secret_equal for secrets, span_equal for public bytes' \
    src/core src/lib/base/auth_* src/node/{app,audit,cluster,keys,pages,recovery,service} src/client/{agent,libnovakms,options} \
    src/lib/{crypto,ethereum,http,identity,net,odyn,platform,registry,rpc,wire}
ban '^ {16,}(if|for|while|switch|do) ' 'nesting: at most 3 levels in a function' src tools
ban 'goto ' 'AUTO and early returns replace goto' src

ban '#include [<"](uv\.h|curl/|mbedtls/(ssl|net_sockets)\.h|pthread\.h|threads\.h|sys/(socket|random|time)\.h|netinet/|poll\.h|unistd\.h|fcntl\.h)' \
    'a pure module does no I/O and starts no thread' "${pure[@]}"
ban '#include "(base/(clock|http_client|log)|crypto/random)\.h"' \
    'a pure module gets time and random bytes as arguments, and does not log' "${pure[@]}"
ban "$word(time|clock_gettime|gettimeofday|clock_mono_[mu]s|clock_unix_ms|getrandom|getentropy|random_bytes|uv_[a-z_]+|pthread_[a-z_]+)\(" \
    'a pure module gets time and random bytes as arguments' "${pure[@]}"
ban "$word(f?printf|puts|perror|LOG|LOG_LIMITED|log_line)\(" 'a pure module returns errors and does not log' "${pure[@]}"
ban "$word(f?open|socket|send|recv|getenv|abort|exit)\(" 'a pure module does no I/O' "${pure[@]}"

ban "$word(sleep|usleep|nanosleep)\(" 'wait for the event, not for time' \
    src/{core,lib,node} src/client/{agent,libnovakms,options} tests
ban "${word}(f?printf|puts|perror)\(" 'LOG in the node; only programs print' \
    src/lib/{crypto,ethereum,formats,http,identity,net,odyn,platform,registry,rpc} src/node/{cluster,keys,pages,recovery,service}
ban '#include <curl/' 'only base/http_client.c and base/url.c use libcurl' src/{core,node,client} \
    src/lib/{accel,crypto,ethereum,formats,http,identity,net,odyn,platform,registry,rpc,wire}
# Every connection of novakmsctl has a trust policy, and only nodes.c may apply that policy itself.
ctl=src/client/novakmsctl
mapfile -t others < <(find $ctl -name '*.[ch]' ! -name connect.c)
ban '\<(novakms_open[a-z_]*|novakms_require_measurements|client_set_judge|client_trust_anybody|cli_where_apply|rpc_channel_init|net_dial[a-z_]*)\>' \
    'novakmsctl connects through ctl_connect only' "${others[@]}"
mapfile -t others < <(grep -rl ctl_connection $ctl | grep -vE '/(connect|nodes)\.[ch]$')
ban '\.evidence\>' 'only nodes.c judges a node after connecting' "${others[@]}"
mapfile -t others < <(find $ctl -name '*.[ch]' ! -name trust.c)
ban 'where(\.|->)measurements' 'ctl_trust_measurements includes the anchor' "${others[@]}"
mapfile -t others < <(find $ctl/common -name '*.[ch]' ! -name options.h)
ban '#include "novakmsctl/commands/' 'common/ knows commands only through their tables' "${others[@]}"
ban '#include "\.\./' 'includes name the module' src tests tools

# Everything that is committed and is ours.
mapfile -t files < <(git ls-files -- ':!gen/novakms' ':!LICENSE' ':!tests/vectors' ':!tests/fuzz/corpus' \
    ':!tools/tidy.sh' | while read -r file; do [ ! -f "$file" ] || echo "$file"; done)

hits=$(grep -nIE '\b(TODO|FIXME|XXX|HACK)\b' -- "${files[@]}" | grep -vE 'TODO\(#[0-9]+\)|TIDY-OK: .' || true)
[ -z "$hits" ] || {
    printf '%s\n    ^ %s\n' "$hits" 'TODO(#issue) or nothing'
    bad=1
}

# report WHY HITS
report() {
    [ -z "$2" ] || {
        printf '%s\n    ^ %s\n' "$2" "$1"
        bad=1
    }
}

# Each rule reads all files in one process. With -z, grep matches a whole file at once.
mapfile -t sources < <(printf '%s\n' "${files[@]}" | grep '\.[ch]$')
mapfile -t texts < <(grep -lI . -- "${files[@]}")
report 'the first line is not the SPDX line' \
    "$(LC_ALL=C grep -LzP '\A/\* SPDX-License-Identifier: Apache-2\.0 \*/\n' -- "${sources[@]}" 2>&1)"
report 'more than 700 lines' "$(grep -Hc '' -- "${sources[@]}" | awk -F : '$NF > 700')"
report 'no #pragma once' "$(grep -Lx --include='*.h' '#pragma once' -- "${sources[@]}" 2>&1)"
report 'blanks at the end of a line' "$(grep -Hn '[[:blank:]]$' -- "${texts[@]}" 2>&1)"
report 'no newline at the end' "$(LC_ALL=C grep -LzP '\n\z' -- "${texts[@]}" 2>&1)"
exit $bad
