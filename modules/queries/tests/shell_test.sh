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

# says PATTERN COMMAND...: the output includes errors and the exit code.
says() {
  local got
  got=$(troupe "${@:2}" 2>&1 || echo "exit $?")
  [[ $got == $1 ]] || { echo "${*:2}: expected $1, got $got" >&2; exit 1; }
}
says '*Greeter/eve does not exist*exit 1' show Greeter/eve
troupe call Greeter/eve greet >/dev/null
version=$(troupe show Greeter/eve | sed -n 's/^version: //p')
says "*before:  {\"times\":1}?after:   {\"times\":7}*--version $version*exit 1" patch Greeter/eve '{"times":7}'
says '*say why by --reason*exit 2' patch Greeter/eve '{"times":7}' --version "$version"
says '*times*exit 1' patch Greeter/eve '{"times":-1}' --version "$version" --reason test
says '*version: *' patch Greeter/eve '{"times":7}' --version "$version" --reason 'a test'
says '*has changed since*exit 1' patch Greeter/eve '{"times":8}' --version "$version" --reason test
says '*state: {"times":7}?patches:*"reason":"a test","before":{"times":1}*' show Greeter/eve
says '*has no index "byTimes"*' find Greeter byTimes '{}'
