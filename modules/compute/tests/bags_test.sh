#!/usr/bin/env bash
# bags_test.sh TROUPE PRIMES ODD_TASKS: runs bags in real processes. Counts the primes although a
# node is killed, and checks that tasks that crash fail. They kill no node.
# Also tries the permissions that docs/security.md gives to a volunteer.
set -Eeuo pipefail

command=$1 primes=$2 odd=$3
source "$(dirname "${BASH_SOURCE[0]}")/../../../tests/work_directory.sh"
pids=()
trap 'echo "failed: $BASH_COMMAND" >&2; tail -n 20 "$work"/*log "$work/out" >&2' ERR
ulimit -c 0

run() { "$command" run -n 1 "$@" >"$work/out" 2>"$work/log"; }
has() { grep -E "$1" "$work/out"; }

run --kill-after 300ms "$primes"
has '50847534 primes'
grep -q 'killing .* as planned' "$work/log"

run --team crash --node-flag --task-threads=2 "$odd"
has '1397 right'
# A sanitizer turns the signal into the exit code 1.
has 'task 50 failed after 2 tries on .*: its process (got SIGSEGV|exited with code 1)'
has 'task 1200 failed after 2 tries on .*: its process got SIGABRT'
has 'task 1300 failed after 2 tries on .*: its process exited with code 3'
(($(grep -c ') died: it ' "$work/log" || true) == 0))

run --team abort "$odd"
has '20 failed'
(($(grep -c ') died: it ' "$work/log" || true) == 0))

run --team blobs "$odd"
has appended
run --team empty "$odd" 20000
has '^(.*: )?right, '
run --team stop "$odd" "$work/pid"
has stopped
run --team jot "$odd" "$work/jots"
has jotted

"$command" certs "$work/certs" >/dev/null
"$command" certs "$work/certs" --client ann >/dev/null
sed -n '/^## Parallel programs/,/^```$/p' "$(dirname "${BASH_SOURCE[0]}")/../../../docs/security.md" |
  sed '1,/^```toml/d;$d' >"$work/permissions.toml"
: >"$work/log"  # Otherwise the loop below may find the address of the last run's node.
"$command" run -n 1 --team volunteers --certs "$work/certs" --log-level warning \
  --node-flag "--permissions=$work/permissions.toml" "$odd" "$work/done" \
  >"$work/out" 2>"$work/log" &
pids+=($!)
deadline=$((SECONDS + 60))
until grep -q ', address .*, ' "$work/log"; do ((SECONDS < deadline)); sleep 0.02; done
address=$(sed -nE '/.*, address ([0-9.:]+).*/{s//\1/p;q}' "$work/log")
"$odd" --volunteer --join "$address" --name ann --certs "$work/certs/ann" 2>"$work/ann.log" &
pids+=($!)
call_as() { "$command" call "${@:2}" --nodes "$address" --certs "$work/certs/$1" 2>&1 || true; }
all_done() { [[ $(call_as client TaskBag/empty status) =~ \"done\":\ ?\"?100 ]]; }
until all_done; do ((SECONDS < deadline)); sleep 0.1; done
for call in TaskBag/empty:{open,add,next,results,failures,status,cancel,erase,work} \
  Jobs/all:{touch,close,watch}; do
  [[ $(call_as ann "${call%:*}" "${call#*:}") == *'not allowed'* ]]
done
touch "$work/done"
wait "${pids[0]}"
has 'right, 100 tasks'
(($(grep -c 'one-way call has failed' "$work/log" || true) == 0))

# refuses ERROR ARGUMENT...
refuses() {
  local error=$1 code=0
  shift
  "$odd" "$@" 2>"$work/log" || code=$?
  ((code == 2))
  grep -qF -- "$error" "$work/log"
}
refuses '--volunteer needs --join' --volunteer
refuses 'the name of a volunteer must have' --volunteer --join 127.0.0.1:1 --name 'a b'
refuses 'task-threads' --task-threads 0
