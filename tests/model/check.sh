#!/usr/bin/env bash
# check.sh [MODEL...]: lets spin search all states of each model in this folder.
#
# A model must hold with all its rules, and fail without each one that its lines "// Rules:" list.
# With the switch `goal`, it asserts that it never finishes its work, which must fail too.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# search MODEL SWITCH: prints "holds in N states" or "fails", with only that switch on.
search() {
  local name defines=()
  for name in "${switches[@]}"; do
    [[ $name == "$2" ]] && defines+=("-D$name=1") || defines+=("-D$name=0")
  done
  { spin "${defines[@]}" -a "$here/$1.pml" && cc -w -DSAFETY -DBFS -DNOREDUCE -DMEMLIM=2048 -o pan pan.c &&
    ./pan -n; } >log 2>&1 || true
  if grep -q 'assertion violated' log && ! grep -q 'invalid array index' log; then
    echo fails
  elif grep -q 'errors: 0' log && ! grep -qE 'not completed|too small' log; then
    awk '/states, stored/ { print "holds in " $1 " states" }' log
  else
    cat log >&2
  fi
}

# shellcheck disable=SC2046
(($#)) || set -- $(basename -s .pml "$here"/*.pml)
status=0
for model; do
  read -ra switches <<<"goal $(sed -n 's|^// Rules: ||p' "$here/$model.pml" | xargs)"
  for switch in "" "${switches[@]}"; do
    result=$(search "$model" "$switch")
    case ${switch:+on},$result in
      ,holds* | on,fails) echo "ok     $model${switch:+ with $switch} $result" ;;
      *) echo "WRONG  $model${switch:+ with $switch} ${result:-was not searched}"; status=1 ;;
    esac
  done
done
exit "$status"
