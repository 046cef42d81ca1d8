# shellcheck shell=bash
# Sourced by the scripts of this folder: starts and stops nodes of troupe-test-keeper, or of
# another `program`. A BIN is a folder with that program and the command `troupe`, of one version.
here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
declare -A pids
source "$here/../../../tests/work_directory.sh"
set -o errtrace
trap 'tail -n 15 "$work"/*.log >&2' ERR

program=troupe-test-keeper
port=$((12000 + $$ % 500 * 4))
address_of() { echo "127.0.0.1:$((port + ${1#n}))"; }

# use_nodes COUNT: the cluster has the nodes n1 to nCOUNT.
use_nodes() {
  node_count=$1
  TROUPE_NODES=$(for ((i = 1; i <= $1; ++i)); do address_of "n$i"; done | paste -sd,)
  export TROUPE_NODES
}

# node BIN NAME [FLAG...]: replaces this shell by the node. It ends after $limit seconds, if set.
node() {
  exec ${limit:+timeout $limit} env -u TROUPE_NODES "$1/$program" --name "$2" \
    --listen "$(address_of "$2")" --join "$TROUPE_NODES" --expect "$node_count" \
    --data-dir "$work/$2" --shards 4 --workers 2 "${@:3}"
}

start() {  # BIN NAME [FLAG...]
  node "$@" >>"$work/$2.log" 2>&1 &
  pids[$2]=$!
}

stop() {  # SIGNAL NAME
  kill "-$1" "${pids[$2]}"
  wait "${pids[$2]}" 2>/dev/null || [[ $1 == KILL ]]
  unset "pids[$2]"
}

# await WHAT COMMAND...: waits until the command succeeds.
await() {
  local late=$((SECONDS + 90 * ${TROUPE_TEST_SLOWDOWN:-1}))
  until "${@:2}"; do
    ((SECONDS < late)) || { echo "waited in vain for $1" >&2; return 1; }
    sleep 0.2
  done
}

status_has() { [[ $("$1/troupe" status --json 2>/dev/null) == *"$2"* ]]; }  # BIN TEXT
await_health() { await "a healthy cluster" status_has "$1" "\"healthy\":true,\"nodes_up\":$node_count,"; }
keeper() { "$1/troupe-test-keeper" "$2" "$TROUPE_NODES" "${@:3}"; }  # BIN MODE ARGUMENT...
has_dead_letter() { [[ $("$1/troupe" dead-letters show "Keeper/$2.failing") == *"always fails"* ]]; }
is_patched() {  # BIN
  [[ $("$1/troupe" find Keeper byTicks '{"ticks": 4711}' 2>/dev/null) == Keeper/patched &&
    $("$1/troupe" show Keeper/patched) == *'"reason":"a test","before":{"ticks":0}'* ]]
}

fill() {  # BIN NAME
  keeper "$1" fill "$2"
  await "the dead letter" has_dead_letter "$@"
}

check() {  # BIN NAME
  keeper "$1" check "$2"
  has_dead_letter "$@"
}

# refused TEXT COMMAND...: expects that the command fails, and says TEXT.
refused() {
  local limit=60  # For a node that is not refused.
  if ("${@:2}") >"$work/refused.log" 2>&1 </dev/null || ! grep -F "$1" "$work/refused.log"; then
    echo "expected that '${*:2}' fails with: $1" >&2
    return 1
  fi
}

# pack ARCHIVE FOLDER...: stores these folders of $work. RocksDB's files LOG name this machine, and
# are only for people.
pack() {
  rm -f "$work"/n?/.ballast "$work"/n?/records/LOG*
  mkdir -p "$(dirname "$1")"
  tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner -cJf "$@"
  echo "wrote $1"
}
