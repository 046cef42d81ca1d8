#!/usr/bin/env bash
# core_alone_test.sh HELLO: a program of the core alone loads no library of a module, and says what
# it lacks.
set -euo pipefail

hello=$1
source "$(dirname "${BASH_SOURCE[0]}")/../work_directory.sh"
pids=()
fail() { echo "$*" >&2; exit 1; }

! ldd "$hello" | grep -E 'rocksdb|kj-http' || fail "it loads a library of a module"
"$hello" --version | grep -q ' on troupe [0-9]' || fail "it does not know its version"

"$hello" --listen 127.0.0.1:0 2>"$work/log" &
pids+=($!)
until grep -qs ' ready ' "$work/log"; do sleep 0.1; done
port=$(grep -oP '127\.0\.0\.1:\K[1-9][0-9]*' "$work/log" | tail -n 1)
exec 3<>"/dev/tcp/127.0.0.1/$port"
printf 'GET /health HTTP/1.1\r\n\r\n' >&3
grep -q "this program has no module for HTTP" <&3 || fail "it does not say that it lacks HTTP"

timeout 20 "$hello" --name n --listen 127.0.0.1:0 --data-dir "$work/data" 2>"$work/disk.log" &&
  fail "it starts with a data directory that would keep no actors"
grep -q "this program lacks the module for that" "$work/disk.log" || fail "it does not say what it lacks"
