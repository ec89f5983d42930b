# SPDX-License-Identifier: Apache-2.0
#
# Bash completion for novakmsctl. tools/internal/gen-ctl writes novakmsctl.bash from novakmsctl.bash.in and the
# tables of commands. The names of options come from the program's own help.

# Prints what may follow the words in $1: commands, or a command's operands.
_novakmsctl_operands() {
    case $1 in
    '') echo 'app derive put get delete list batch key public-key verify-statement sign encrypt decrypt rewrap mac verify-mac secret cluster usage status nodes doctor upgrade recover whoami identity certificate verify backup restore permit request rotate audit custodian anchor approve recovery exit' ;;
    'app') echo 'init pin show check create allow grants revoke delay transfer serve suspend registrar key' ;;
    'app key') echo 'add import rotate activate retire sync' ;;
    'key') echo 'create rotate disable enable show list' ;;
    'secret') echo 'set list delete' ;;
    'cluster') echo 'init' ;;
    'request') echo 'show sign' ;;
    'custodian') echo 'sync' ;;
    'recovery') echo 'status fetch check give resume' ;;
    'exit') echo 'kit open' ;;
    'help') echo 'developer owner operator custodian options all' ;;
    'app transfer') echo 'none' ;;
    'app registrar') echo 'none' ;;
    'batch') echo 'derive get put FILE' ;;
    'verify-statement') echo 'FILE' ;;
    'cluster init') echo 'FILE' ;;
    'identity') echo 'new show FILE' ;;
    'backup') echo 'FILE' ;;
    'restore') echo 'FILE' ;;
    'request show') echo 'FILE' ;;
    'request sign') echo 'FILE' ;;
    'anchor') echo 'add remove' ;;
    'recovery check') echo 'DIR' ;;
    'recovery give') echo 'FILE' ;;
    esac
}

# Prints the values of option $2 in command $1. Fails if the option takes no value.
_novakmsctl_values() {
    case "$1 $2" in
    *' --add') echo '' ;;
    *' --address') echo '' ;;
    *' --administrator') echo 'allow refuse' ;;
    *' --anchor-dir') echo 'DIR' ;;
    *' --app') echo 'FILE' ;;
    *' --app-id') echo '' ;;
    *' --as') echo 'cluster owner app' ;;
    *' --associated-data') echo '' ;;
    *' --associated-data-file') echo 'FILE' ;;
    *' --at') echo '' ;;
    *' --attestation-root') echo '' ;;
    *' --backup') echo '' ;;
    *' --backup-file') echo 'FILE' ;;
    *' --backup-hash') echo '' ;;
    *' --before') echo '' ;;
    *' --chain-ca') echo 'FILE' ;;
    *' --chain-id') echo '' ;;
    *' --chain-rpc') echo '' ;;
    *' --chain-sources') echo '' ;;
    *' --client-port') echo '' ;;
    *' --cluster') echo 'FILE' ;;
    *' --confirm-generation') echo '' ;;
    *' --context') echo '' ;;
    *' --current') echo '' ;;
    *' --delay') echo '' ;;
    *' --dev-dir') echo 'DIR' ;;
    *' --document') echo 'FILE' ;;
    *' --durability') echo 'local one-peer quorum' ;;
    *' --encryption-context') echo '' ;;
    *' --env-file') echo 'FILE' ;;
    *' --expected-public-key') echo '' ;;
    *' --file') echo 'FILE' ;;
    *' --final-generation') echo '' ;;
    *' --form') echo 'hex keystore wif solana base58 pem age' ;;
    'public-key --format') echo 'hex base64 raw pem jwk address' ;;
    'verify-statement --format') echo 'hex base64 raw pem jwk address' ;;
    *' --format') echo 'hex base64 raw' ;;
    *' --from') echo 'FILE' ;;
    *' --from-version') echo '' ;;
    *' --generation') echo '' ;;
    *' --give-up') echo '' ;;
    *' --gone') echo '' ;;
    *' --identity') echo 'FILE' ;;
    'delete --if-version') echo 'any' ;;
    *' --if-version') echo 'absent any' ;;
    *' --ignore') echo '' ;;
    *' --image') echo 'FILE' ;;
    *' --input-format') echo 'hex base64 raw' ;;
    *' --issued') echo '' ;;
    *' --kdf') echo 'nova-v1 nova-v2' ;;
    *' --key-format') echo 'hex base64 raw' ;;
    *' --kind') echo '' ;;
    *' --kms-app-id') echo '' ;;
    *' --kms-generations') echo '' ;;
    *' --kms-registry') echo '' ;;
    *' --length') echo '' ;;
    *' --lifetime') echo '' ;;
    *' --like') echo 'FILE' ;;
    *' --limit') echo '' ;;
    *' --losses-before') echo '' ;;
    *' --measurement') echo '' ;;
    *' --name') echo '' ;;
    *' --network') echo 'mainnet testnet signet regtest' ;;
    *' --nodes') echo '' ;;
    *' --nonce') echo '' ;;
    *' --origin') echo 'FILE' ;;
    *' --origin-measurement') echo '' ;;
    'certificate --out') echo 'DIR' ;;
    'custodian sync --out') echo 'DIR' ;;
    'recovery fetch --out') echo 'DIR' ;;
    *' --out') echo 'FILE' ;;
    *' --owner') echo '' ;;
    *' --password-file') echo 'FILE' ;;
    *' --pcr') echo '' ;;
    *' --permission') echo 'FILE' ;;
    *' --prefix') echo '' ;;
    *' --public-key') echo 'FILE' ;;
    *' --recipient') echo '' ;;
    'cluster init --registry') echo '' ;;
    *' --registry') echo 'FILE' ;;
    *' --request') echo 'FILE' ;;
    *' --reviewed') echo '' ;;
    *' --revoke-newer') echo '' ;;
    *' --role') echo '' ;;
    *' --rpc-url') echo '' ;;
    *' --safe-file') echo 'FILE' ;;
    *' --salt') echo '' ;;
    *' --save') echo 'FILE' ;;
    *' --save-origin') echo 'FILE' ;;
    *' --scope') echo 'secrets keys secrets,keys audit rotation' ;;
    *' --script-root') echo '' ;;
    *' --send-with') echo '' ;;
    *' --server') echo '' ;;
    *' --server-wallet') echo '' ;;
    *' --sign-with') echo '' ;;
    *' --signature') echo '' ;;
    *' --signer') echo '' ;;
    *' --since') echo '' ;;
    *' --skip') echo '' ;;
    *' --stop-with') echo '' ;;
    *' --strict-rule') echo '' ;;
    *' --submit') echo 'FILE' ;;
    *' --text') echo 'FILE' ;;
    *' --timeout') echo '' ;;
    *' --trust-owner') echo '' ;;
    *' --trust-unproved-secret') echo '' ;;
    *' --ttl') echo '' ;;
    *' --type') echo 'xaes-256-gcm secp256k1 ed25519 p256 age hmac-sha256' ;;
    *' --until') echo '' ;;
    *' --user') echo '' ;;
    *' --users') echo 'FILE' ;;
    *' --version') echo '' ;;
    *' --void-through') echo '' ;;
    *) return 1 ;;
    esac
}

_novakmsctl() {
    local program=$1 word=$2 command='' option='' first=help operand_count=0 i text choices
    for ((i = 1; i < COMP_CWORD; i++)); do
        text=${COMP_WORDS[i]}
        if [ -n "$option" ]; then # Bash splits words at = and :.
            [[ $text == [=:] || ${COMP_WORDS[i + 1]} == : ]] || option=''
        elif [[ $text == -?* ]]; then
            ! _novakmsctl_values "$command" "$text" >/dev/null || option=$text
        elif [[ -z $command && $text == help ]]; then
            first=$(_novakmsctl_operands help)
        else
            case $command in
            '' | 'app' | 'app key' | 'key' | 'secret' | 'cluster' | 'request' | 'custodian' | 'recovery' | 'exit')
                command+=${command:+ }$text
                ;;
            *) operand_count=$((operand_count + 1)) ;;
            esac
        fi
    done
    if [ -n "$option" ]; then
        choices=$(_novakmsctl_values "$command" "$option")
    elif [[ $word == -* ]]; then
        # shellcheck disable=SC2086 # A command has up to three words.
        choices=$("$program" help ${command:-options} 2>/dev/null | sed -n 's/^  \(--[a-z-]*\).*/\1/p')
    else
        choices=$(_novakmsctl_operands "$command")
        [ -n "$command" ] || choices+=" $first"
        # Fixed words are only for the first operand.
        case $operand_count:$choices in
        0:*) choices=${choices% FILE} ;;
        *FILE) choices=FILE ;;
        *) choices='' ;;
        esac
    fi
    case $choices in
    FILE) mapfile -t COMPREPLY < <(compgen -f -- "$word") ;;
    DIR) mapfile -t COMPREPLY < <(compgen -d -- "$word") ;;
    *) mapfile -t COMPREPLY < <(compgen -W "$choices" -- "$word") ;;
    esac
}

complete -o filenames -F _novakmsctl novakmsctl
