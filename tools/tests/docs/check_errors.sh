#!/usr/bin/env bash
# check_errors.sh ROOT: checks that the errors that docs/errors.md explains exist, and that a test
# causes them. A row or list item begins with the text of an error, with "…" for parts that vary.
# These "…" split the text into pieces, and each piece must be in the sources. For each error, a
# test must have a string that is a part of a piece or contains a piece. Strings of one word or a
# few letters do not count.
set -euo pipefail

cd "$1"
page=docs/errors.md
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Joins C++ strings that are written in several parts, such as "a" "b".
flat() { tr -s ' \n' ' ' | sed -e 's/" "//g'; }

mapfile -t sources < <(find runtime rpc membership actors modules tools -name '*.cc' -o -name '*.h' |
  grep -v /tests/)
mapfile -t tests < <(find tests tools/tests modules/*/tests -name '*.cc' -o -name '*.h' -o -name '*_test.sh')
cat "${sources[@]}" | flat | sed 's/\\"/"/g' >"$work/sources"
# One line for each file, so that a single quotation mark in one file does not confuse the next.
for file in "${tests[@]}"; do flat <"$file"; echo; done |
  grep -oE '"([^"\\]|\\.)*"' | sed -e 's/^"//' -e 's/"$//' -e 's/\\"/"/g' >"$work/strings"
sed -n 's/.*# error: //p' tests/capnpc/refused/*.capnp >>"$work/strings"
grep -E '.{10}' "$work/strings" | grep -E '[^ ] [^ ]' | sort -u >"$work/expected"

# Writes a line "NUMBER PIECE" for each piece of an error text. NUMBER is the text's line in the
# page.
number=0
while IFS= read -r line; do
  number=$((number + 1))
  [[ $line == '| `'* || $line == '- `'* ]] || continue
  text=${line#*'`'}
  text=${text%%'`'*}
  while IFS= read -r piece; do
    piece=${piece#"${piece%%[! ]*}"}
    piece=${piece%"${piece##*[! ]}"}
    [[ -z $piece ]] || echo "$number $piece"
  done <<<"${text//…/$'\n'}"
done <"$page" >"$work/pieces"
[[ -s $work/pieces ]] || { echo "$page has no errors" >&2; exit 1; }

# The first file has the numbers of the texts that contain a string of a test.
grep -F -f "$work/expected" "$work/pieces" | cut -d' ' -f1 >"$work/met" || true
awk -v page="$page" '
  FILENAME == ARGV[1] { met[$1] = 1; next }
  FILENAME == ARGV[2] { sources = sources $0 "\n"; next }
  FILENAME == ARGV[3] { expected = expected $0 "\n"; next }
  {
    number = $1
    piece = substr($0, length(number) + 2)
    if (!(number in text)) { order[++count] = number; text[number] = piece }
    if (!index(sources, piece)) { print page ":" number ": not in the sources: " piece; bad = 1 }
    if (length(piece) >= 9 && index(expected, piece)) met[number] = 1
  }
  END {
    for (i = 1; i <= count; i++) {
      if (order[i] in met) continue
      print page ":" order[i] ": in no test: " text[order[i]]
      bad = 1
    }
    exit bad
  }' "$work/met" "$work/sources" "$work/expected" "$work/pieces" >&2
