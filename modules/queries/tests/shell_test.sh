#!/usr/bin/env bash
# shell_test.sh TROUPE HELLO: uses `troupe actors` with a real node.
set -euo pipefail

command=$1 program=$2
source "$(dirname "${BASH_SOURCE[0]}")/../../../tests/work_directory.sh"
node=127.0.0.1:$((17000 + $$ % 2000 * 5))
pids=()
"$program" --listen "$node" --log-level warning >"$work/node.log" 2>&1 &
pids+=($!)
troupe() { "$command" "$@" --nodes "$node"; }
for _ in {1..300}; do ! troupe status >/dev/null 2>&1 || break; sleep 0.1; done

# expect OUTPUT ARGUMENT...: the output includes errors and the exit code.
expect() {
  local got
  got=$(troupe actors "${@:2}" 2>&1 || echo "exit $?")
  [[ $got == $1 ]] || { echo "actors ${*:2}: expected $1, got $got" >&2; exit 1; }
}

for key in ann bob bob 'c d'; do troupe call "Greeter/$key" greet >/dev/null; done
expect $'Greeter/ann\nGreeter/bob\nGreeter/c d' ls greeter
expect 'Greeter/bob {"times":2}' ls Greeter --where 'times > 1' --state
expect Greeter/bob ls Greeter --after Greeter/ann --limit 1
expect '{"actor":"Greeter/ann","key":"ann","bytes":24}' ls Greeter/a --json
expect 3 count Greeter
expect '*expected one of the fields times, got "x"?exit 1' count Greeter --where x=1
expect '*actors: expected ls TYPE*exit 2' list Greeter

mapfile -t once < <(troupe actors ls Greeter --where 'times = 1')
expect '' rm "${once[@]}"
expect Greeter/bob ls Greeter
expect '*Greeter/ann had no state?exit 1' rm Greeter/ann Greeter/bob
expect "*actors rm: expected TYPE/KEY and no --where*exit 2" rm Greeter
expect 0 count Greeter

[[ $(troupe waits --json) == '{"waits":[],"more":0}' ]]
[[ $(troupe unlock Greeter/ann 2>&1) == *'nothing to end at Greeter/ann'* ]]
[[ $(troupe drop-calls 'Greeter/*' 2>&1) == *'dropped calls never run; add --yes'* ]]
