# SPDX-License-Identifier: Apache-2.0
#
# Bash completion for novakmsctl. The options come from its own --help, so they are never out of
# date.

_novakmsctl_options() {
    "$1" "${@:2}" --help 2>/dev/null | sed -n 's/^  \(--[a-z-]*\).*/\1/p'
}

_novakmsctl_command() { # The command among the words before the cursor, if there is one yet.
    local i skip=no first=
    for ((i = 1; i < COMP_CWORD; i++)); do
        if [ $skip = yes ]; then
            skip=no
            continue
        fi
        case ${COMP_WORDS[i]} in
        --json | --follow | --show-text | --public | --digest | --der | --only-new | --proven-absence | --or-same | --consistent | --salvage | --status | --abandon | --without-text | --switch-branch | --withdraw | --skip-attestation | --yes | --help | --) ;;
        --*=*) ;;
        --*) skip=yes ;;
        key | recovery | secret) first="${COMP_WORDS[i]} " ;; # And its second word.
        *)
            echo "$first${COMP_WORDS[i]}"
            return
            ;;
        esac
    done
    echo "$first"
}

_novakmsctl() {
    local program=$1 word=$2 before=$3 command
    command=$(_novakmsctl_command)
    COMPREPLY=()
    case $before in
    --format | --key-format | --input-format)
        local formats="hex base64 raw"
        [[ $command != public-key && $command != verify-statement ]] || formats+=" pem jwk address"
        mapfile -t COMPREPLY < <(compgen -W "$formats" -- "$word")
        return
        ;;
    --type)
        mapfile -t COMPREPLY < <(compgen -W "xaes-256-gcm secp256k1 ed25519 p256 age" -- "$word")
        return
        ;;
    --kdf)
        mapfile -t COMPREPLY < <(compgen -W "nova-v1 nova-v2" -- "$word")
        return
        ;;
    --durability)
        mapfile -t COMPREPLY < <(compgen -W "local one-peer quorum" -- "$word")
        return
        ;;
    --if-version)
        mapfile -t COMPREPLY < <(compgen -W "absent any" -- "$word")
        return
        ;;
    --identity | --registry | --file | --env-file | --out | --permission | --check | --unproven | backup | restore | \
        --associated-data-file | --document | --save | verify-statement)
        mapfile -t COMPREPLY < <(compgen -f -- "$word")
        return
        ;;
    --dev-dir | --anchor-dir)
        mapfile -t COMPREPLY < <(compgen -d -- "$word")
        return
        ;;
    batch)
        mapfile -t COMPREPLY < <(compgen -W "derive get put" -- "$word")
        return
        ;;
    anchor)
        mapfile -t COMPREPLY < <(compgen -W "add remove" -- "$word")
        return
        ;;
    identity)
        mapfile -t COMPREPLY < <(compgen -W "new show" -- "$word")
        return
        ;;
    key)
        if [ "$command" = "key " ]; then
            mapfile -t COMPREPLY < <(compgen -W "create rotate disable enable show list" -- "$word")
            return
        fi
        ;;
    secret)
        if [ "$command" = "secret " ]; then
            mapfile -t COMPREPLY < <(compgen -W "set list delete" -- "$word")
            return
        fi
        ;;
    --as)
        mapfile -t COMPREPLY < <(compgen -W "cluster owner app" -- "$word")
        return
        ;;
    --scope)
        mapfile -t COMPREPLY < <(compgen -W "secrets keys secrets,keys audit rotation" -- "$word")
        return
        ;;
    recovery)
        mapfile -t COMPREPLY < <(compgen -W "status fetch give resume" -- "$word")
        return
        ;;
    --server | --server-wallet | --rpc-url | --kms-app-id | --chain-id | --timeout | --ttl | --context | --length | \
        --prefix | --limit | --lifetime | --app-id | --nonce | --skip | --until | --signature | --recipient | --chain-rpc | permit | \
        --version | --from-version | --expected-public-key | --associated-data | --issued | --salt | --signer | --name | \
        --measurement | --attestation-root | --at | --since | --before | --kind)
        return
        ;;
    esac
    if [[ $word == -* ]]; then
        # shellcheck disable=SC2086 # Empty is no word.
        mapfile -t COMPREPLY < <(compgen -W "$(_novakmsctl_options "$program" $command)" -- "$word")
    elif [ -z "$command" ]; then
        local commands="derive put get delete list batch whoami usage status nodes identity certificate backup restore permit rotate recovery"
        commands+=" anchor approve audit verify key public-key verify-statement sign encrypt decrypt rewrap secret"
        mapfile -t COMPREPLY < <(compgen -W "$commands" -- "$word")
    elif [ "$command" = identity ] || [ "$command" = batch ] || [ "$command" = "recovery give" ]; then
        mapfile -t COMPREPLY < <(compgen -f -- "$word")
    fi
}

complete -o filenames -F _novakmsctl novakmsctl
