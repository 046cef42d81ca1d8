#!/usr/bin/env bash
# check_words.sh ROOT: checks that the documents stay short enough to be read to their end.
set -euo pipefail
cd "$1"

status=0
check() {  # NAME BUDGET PATH...
  local words
  words=$(find "${@:3}" \( -name 'build*' -o -name '.?*' -o -name node_modules \) -type d -prune -o \
    -name '*.md' -exec cat {} + | LC_ALL=C.UTF-8 wc -w)
  echo "$1: $words of $2 words"
  ((words <= $2)) || { echo "too long: remove what is said twice, or what a header says" >&2; status=1; }
}
check "the tutorial and the guide" 20000 docs/tutorial.md docs/guide
check "all documents" 70000 .
exit "$status"
