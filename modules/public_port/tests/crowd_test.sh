#!/usr/bin/env bash
# crowd_test.sh PLAZA: far more clients than the port has room for make calls, on several workers. One
# thread then evicts the connections of another, so `.ci/long tsan` runs this test, too.
set -euo pipefail

work=$(mktemp -d) pid=
cd "$work"
trap 'kill -9 $pid 2>/dev/null || true; rm -rf "$work"' EXIT
fail() { cat log; echo "FAIL: $*"; exit 1; }
echo 'anonymous = ["Stall.add/*", "Stall.slow/*", "read Crier"]' >rules.toml
: >log
"$1" --listen 127.0.0.1:0 --workers 3 --public-listen 127.0.0.1:0 --public-rules rules.toml \
  --public-connections 12 2>log &
pid=$!
for _ in {1..1200}; do grep -q ' ready ' log && break; sleep 0.05; done
public=$(sed -n 's/.* ready .*public=//p' log)
own=http://$(sed -n 's/.* ready .*address=\([^ ]*\).*/\1/p' log)
add=(curl --silent --fail --max-time 30 --retry 30 --retry-delay 1 --retry-all-errors
  "$public/actors/Stall/a/add" --json '{"by":1}')
"${add[@]}" >/dev/null || fail "the port does not answer"

# One address fills the port. Six others then open streams of events, and make slow calls.
for _ in {1..12}; do exec {fd}<>"/dev/tcp/127.0.0.1/${public##*:}"; done
crowd=()
for address in 127.0.0.{2..7}; do
  many=(curl --silent --interface "$address" --parallel --parallel-immediate --parallel-max 6 --max-time 1)
  "${many[@]}" "$public/topics/Crier/[1-20]" >/dev/null 2>&1 &
  crowd+=($!)
  "${many[@]}" "$public/actors/Stall/[1-100]/slow" --json '{"ms":10}' >/dev/null 2>&1 &
  crowd+=($!)
done
wait "${crowd[@]}" || true

curl --silent "$own/metrics" >metrics || fail "the node has ended"
grep -q 'reason="evicted"} [1-9]' metrics || fail "no connection was evicted"
"${add[@]}" --interface 127.0.0.8 >/dev/null || fail "the port does not answer after the crowd has left"
kill "$pid"
wait "$pid" || fail "the node has exited with status $?"
