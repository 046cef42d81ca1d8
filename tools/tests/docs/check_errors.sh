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

awk '
  FILENAME == ARGV[1] { sources = sources $0; next }
  /^[|-] `/ {
    split($0, quoted, "`")
    count = split(quoted[2], pieces, "…")
    for (i = 1; i <= count; i++) {
      gsub(/^ +| +$/, "", pieces[i])
      if (pieces[i] == "") continue
      checked++
      if (!index(sources, pieces[i])) { print FILENAME ":" FNR ": not in the sources: " pieces[i]; bad = 1 }
    }
  }
  END {
    if (!checked) { print FILENAME " has no errors"; bad = 1 }
    exit bad
  }' "$work/sources" "$page" >&2
