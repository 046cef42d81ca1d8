#!/usr/bin/env bash
# Builds the example in a temporary folder, and calls a real node with it. NODE_BIN is the folder
# that contains troupe-counter. Skipped if Debian's packages for the example are not installed.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")"
for package in cargo libcapnp-dev librust-{capnpc,capnp-rpc,futures,tokio,tokio-util}-dev; do
  if [[ $(dpkg-query -W -f '${db:Status-Status}' "$package" 2>&1) != installed ]]; then
    echo "skipped: the Debian package $package is not installed (see README.md)"
    exit 0
  fi
done
node=$(realpath "${NODE_BIN:?expected the folder that contains troupe-counter}/troupe-counter")

work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$work"' EXIT
mkdir -p "$work/modules/clients/rust"
cp -r .cargo Cargo.toml build.rs src "$work/modules/clients/rust"
ln -s "$(realpath ../../../actors)" "$(realpath ../../../samples)" "$work"
cd "$work/modules/clients/rust"
PATH=/usr/bin:$PATH cargo build --offline --quiet --target-dir target

touch "$work/log"
"$node" --listen 127.0.0.1:0 2>"$work/log" &
for _ in {1..100}; do
  address=$(sed -n 's/.* ready .*address=\([^ ]*\).*/\1/p' "$work/log")
  [[ -z $address ]] || break
  sleep 0.1
done
[[ -n $address ]] || { echo "the node is not ready after 10 s:"; cat "$work/log"; exit 1; } >&2

# expect STATUS PATTERN ADDRESS...: runs the example, and checks its exit code and its output.
expect() {
  local status=0 output
  output=$(target/debug/count "${@:3}" 2>&1) || status=$?
  # shellcheck disable=SC2053  # $2 is a pattern.
  if [[ $status != "$1" || $output != $2 ]]; then
    printf 'count %s: expected exit code %s and:\n%s\ngot %s and:\n%s\n' \
      "${*:3}" "$1" "$2" "$status" "$output" >&2
    exit 1
  fi
}
expect 0 $'add: 5\nvalue: 5' "$address"
expect 0 $'127.0.0.1:1: *refused*\nadd: 10\nvalue: 10' 127.0.0.1:1 "$address"
expect 1 $'127.0.0.1:1: *refused*\n*found no node that works' 127.0.0.1:1
echo "passed"
