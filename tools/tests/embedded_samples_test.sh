#!/usr/bin/env bash
# embedded_samples_test.sh THREADS ASIO GRPC: runs the programs of samples/embedded.
set -euo pipefail
work=$(mktemp -d)
trap 'kill -9 $(jobs -p) 2>/dev/null || true; tail "$work"/*; rm -rf "$work"' EXIT

[[ $("$1" --listen 127.0.0.1:0) == "Counter/visits is 8" ]]

no_grpc_proxy=127.0.0.1 "$3" --listen 127.0.0.1:0 >"$work/grpc" 2>&1 &
until grep -qs "has counted 1" "$work/grpc"; do kill -0 $!; sleep 0.05; done
node=$(sed -n 's/.* listening address=\([^ ]*\).*/\1/p' "$work/grpc")
[[ $("$2" "$node") == "$(seq -f 'visit %g' 8)" ]]

kill $!
wait $!  # The program has taken the signal, and has stopped its node.
if "$2" "$node" 2>"$work/asio"; then exit 1; fi
grep -q "^failed: " "$work/asio"
