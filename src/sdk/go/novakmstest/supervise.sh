# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# Runs a development node and an agent for one test. The test helpers of all three SDKs use this
# script. It is in the Go module because Go can embed only files of its own package.
#
#   sh -c SCRIPT NAME DIR NODE AGENT [APP]     as the leader of a new process group
#
# DIR is a new private directory, and APP an application file. The environment holds the node's settings.
# Standard output: the socket's path when keys are available. It closes without one if startup fails.
# Standard error: the log of both programs.
# Standard input: a line or the end of input stops the programs and removes DIR. The kernel closes
# the pipe when the test process dies, so even SIGKILL leaves nothing behind.

dir=$1 node=$2 agent=$3 app=${4:-}
PATH=${PATH:+$PATH:}/usr/bin:/bin
export NODE_WORKERS="${NODE_WORKERS:-1}" DRAIN_TIMEOUT_SECONDS=0

# A socket's path has at most 107 bytes. Without --socket, the agent creates a directory in /tmp.
set -- --dev-dir "$dir/kms" --wait 1h
[ -z "$app" ] || set -- "$@" --app "$app"
[ ${#dir} -gt 96 ] || set -- "$@" --socket "$dir/agent.sock"

# The agent's command copies the rest of the node's log.
"$node" --dev --dir "$dir/kms" --rpc 127.0.0.1:0 --http 127.0.0.1:0 </dev/null 2>&1 |
    while IFS= read -r line; do
        printf '%s\n' "$line" >&2
        # shellcheck disable=SC2016 # The agent sets the variable.
        case $line in
        'ready '*) exec "$agent" "$@" -- /bin/sh -c 'printf "%s\n" "$NOVAKMS_SOCKET"; exec cat >&2' ;;
        esac
    done &
exec >/dev/null

trap : HUP INT TERM # These interrupt the read.
read -r line
trap '' HUP INT TERM
kill -TERM -$$
kill -CONT -$$ # A test may have paused a program.
# The agent's serving process would wait 2 s for any client that the test has left open.
# shellcheck disable=SC2046 # A list of process ids.
if read -r _ _ _ parent _ <"/proc/$!/stat" && [ "$parent" = $$ ]; then
    kill -KILL $(cat "/proc/$!/task/$!/children")
fi 2>/dev/null
wait
cd / && rm -rf "$dir"
