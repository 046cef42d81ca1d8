# shellcheck shell=bash
# Sourced by the tests that run an archiver. Their first argument is the command `troupe`. Processes
# have names, and the output of each is in $work/NAME.log.
archive_tests=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
PATH=$(dirname "$(readlink -f "$1")"):$PATH
declare -A pids
# shellcheck source=tests/work_directory.sh
source "$archive_tests/../../../tests/work_directory.sh"
set -o errtrace
trap 'echo "failed in line $LINENO, called from ${BASH_LINENO[*]}" >&2; tail -n 15 "$work"/*.log >&2' ERR

port=$((10100 + $$ % 100 * 10))
export TROUPE_NODES=127.0.0.1:$((port + 1)) TMPDIR=$work/tmp RCLONE_CONFIG=$work/rclone.conf
mkdir "$TMPDIR"

until_true() {
  local late=$((SECONDS + 90 * ${TROUPE_TEST_SLOWDOWN:-1}))
  until "$@" 2>"$work/waited.log"; do
    ((SECONDS < late)) || return 1
    sleep 0.1
  done
}

run() {  # NAME COMMAND...
  : >"$work/$1.log"
  "${@:2}" >>"$work/$1.log" 2>&1 &
  pids[$1]=$!
}

kill_now() {  # NAME...
  local name
  for name; do kill -9 "${pids[$name]}"; done
  for name; do
    wait "${pids[$name]}" || true
    unset "pids[$name]"
  done
} 2>/dev/null

has_said() { grep -qF -e "$2" "$work/$1.log"; }  # NAME TEXT
says() { "${@:2}" >"$work/said.log" 2>&1 && has_said said "$1"; }  # TEXT COMMAND...
fails_with() { ! timeout 120 "${@:2}" >"$work/said.log" 2>&1 && has_said said "$1"; }

start_node() {  # PROGRAM NUMBER [FLAG...]
  run "n$2" env -u TROUPE_NODES "$1" --name "n$2" --listen "127.0.0.1:$((port + $2))" \
    --data-dir "$work/n$2" --workers 1 "${@:3}"
}

# new_cluster PROGRAM [FLAG...]: destroys the node n1, if it runs, and starts an empty one.
new_cluster() {
  [[ -z ${pids[n1]:-} ]] || kill_now n1
  rm -rf "$work/n1"
  TROUPE_NODES=127.0.0.1:$((port + 1))
  start_node "$1" 1 --shards 5 "${@:2}"
  until_true has_said n1 ' ready '
}

start_archiver() {  # PLACE [FLAG...]
  run archiver troupe archive "$@"
  until_true has_said archiver 'stored the point'
}

now() { date -u +%FT%T.%3NZ; }
newest_point() { troupe archive --list "$1" | grep ' to ' | tail -n 1 | cut -d' ' -f3; }
has_point_after() { [[ $(newest_point "$1") > $2 ]]; }
await_point() { until_true has_point_after "$1" "$(now)"; }  # PLACE: one with all that has happened.

# These are for troupe-bank.
bank() { python3 "$archive_tests/bank.py" "$1" "$TROUPE_NODES" "$work/ticks" "${@:2}"; }
start_transfers() {
  bank open
  run transfers python3 "$archive_tests/bank.py" run "$TROUPE_NODES" "$work/ticks"
}

# restores_exactly PROGRAM PLACE [FLAG...]: into a new cluster. Sets `restored` to the point's time.
restores_exactly() {
  new_cluster "$1"
  troupe restore "${@:2}" --release-as-service >"$work/restore.log" 2>&1
  restored=$(sed -n 's/^restored .* at //p' "$work/restore.log")
  bank check "$restored"
}
