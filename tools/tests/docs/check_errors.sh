#!/usr/bin/env bash
# check_errors.sh ROOT: checks that the errors that docs/errors.md explains exist. A row or list item
# begins with the text of an error, with "…" for parts that vary. These "…" split the text into
# pieces, and each piece must be in the sources.
set -euo pipefail

cd "$1"
page=docs/errors.md
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# All sources in one line, in which strings that are written in parts, such as "a" "b", are joined.
mapfile -t sources < <(find runtime rpc membership actors modules tools -name '*.cc' -o -name '*.h' |
  grep -v /tests/)
cat "${sources[@]}" | tr -s ' \n' ' ' | sed -e 's/" "//g' -e 's/\\"/"/g' >"$work/sources"

number=0 checked=0 status=0
while IFS= read -r line; do
  number=$((number + 1))
  [[ $line == '| `'* || $line == '- `'* ]] || continue
  text=${line#*'`'}
  text=${text%%'`'*}
  while read -r piece; do
    [[ -n $piece ]] || continue
    checked=$((checked + 1))
    grep -qF -- "$piece" "$work/sources" || { echo "$page:$number: not in the sources: $piece" >&2; status=1; }
  done <<<"${text//…/$'\n'}"
done <"$page"
((checked > 0)) || { echo "$page has no errors" >&2; exit 1; }
exit "$status"
