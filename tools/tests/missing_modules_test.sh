#!/usr/bin/env bash
# missing_modules_test.sh TROUPE PLAIN_TROUPE FILES_NODE SAVINGS_NODE: PLAIN_TROUPE is the command
# without the modules compute and workflows. It says what it lacks, and never drops blobs in silence.
set -euo pipefail

troupe=$1 plain=$2 files_node=$3 savings_node=$4 pids=()
source "$(dirname "${BASH_SOURCE[0]}")/../../tests/work_directory.sh"
cd "$work"

fail() { echo "$*" >&2; exit 1; }
# refused CODE TEXT ARGUMENT...: expects that PLAIN_TROUPE ends with CODE and prints TEXT.
refused() {
  local said ended=0
  said=$("$plain" "${@:3}" 2>&1 </dev/null) || ended=$?
  [[ $said == *"$2"* && $ended == "$1" ]] || fail "expected \"$2\" and $1, got $ended and: $said"
}
# start NAME PROGRAM: starts a cluster of one node, which the following commands use.
start() {
  export TROUPE_NODES=127.0.0.1:$((12100 + $$ % 500 * 2 + ${#pids[@]}))
  env -u TROUPE_NODES "$2" --name "$1" --listen "$TROUPE_NODES" --data-dir "$1" >"$1.log" 2>&1 &
  pids+=($!)
  for _ in {1..600}; do grep -qs ' ready ' "$1.log" && return; sleep 0.05; done
  fail "$(<"$1.log")"
}

refused 2 '`run` needs the module compute' run -n 2 program
refused 2 '`files` needs the module compute' help files
refused 2 '`actors workflows` needs the module workflows' actors workflows Order
for text in help 'completion bash'; do
  # shellcheck disable=SC2086
  ! "$plain" $text | grep -E '^ +(run|files)[ :]|workflows' || fail "troupe $text offers the above"
done

start files "$files_node"
echo text | "$troupe" files put - note
refused 1 'node files may have blobs' backup without-blobs
refused 1 'node files may have blobs' backup -
"$troupe" backup with-blobs
refused 1 'the backup has blobs' backup --verify with-blobs
refused 1 'the backup has blobs' restore --yes with-blobs

start savings "$savings_node"
"$plain" call Savings/ann deposit '{"amount": 1}'
"$plain" backup only-actors
"$troupe" backup --verify only-actors
mkdir only-actors/blobs
refused 0 'old blobs are not deleted' backup --keep 1 only-actors
