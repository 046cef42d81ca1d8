#!/usr/bin/env bash
# check_blocks.sh ROOT: checks that code shown in the documents is code that is built. A
# block that begins with "```cpp samples/x/y.cc" must be a part of that file, word for word. In
# the guides and patterns, every block of C++, schema or CMake must name its file.
set -euo pipefail

cd "$1"
status=0
for doc in README.md docs/*.md docs/guide/*.md docs/patterns/*.md modules/*/docs/*.md; do
  block='' file='' inside=0 number=0
  while IFS= read -r line; do
    number=$((number + 1))
    if ((inside)) && [[ $line == '```' ]]; then
      inside=0
      if [[ -n $file && $(<"$file") != *"${block%$'\n'}"* ]]; then
        echo "$doc:$number: the block above is not in $file" >&2
        status=1
      fi
    elif ((inside)); then
      block+=$line$'\n'
    elif [[ $line == '```'* ]]; then
      inside=1 block='' file=''
      read -r language file <<<"${line#'```'}" || true
      if [[ -z $file && $doc =~ ^(docs/guide|docs/patterns|modules)/ && $language =~ ^(cpp|capnp|cmake)$ ]]; then
        echo "$doc:$number: the code block does not name its file" >&2
        status=1
      fi
    fi
  done <"$doc"
done
exit "$status"
