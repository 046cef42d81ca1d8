#!/usr/bin/env bash
# check_words.sh ROOT: fails if a retired word is back in the docs or in a message for users.
# troupe uses the field's word where there is one, because readers take a new word for a new
# concept. The list has only words that are wrong in every sentence, so that grep can judge them.
set -euo pipefail

cd "$1"

# Each line is a pattern for `grep -iwE`, and after " -> " the word to use.
retired=$(
  cat <<'END'
anew -> again
mend(s|ed|ing)? -> fix
told (calls?|methods?) -> one-way call
(falls?|fell|fallen) silent -> stops responding
(stands?|stood) still -> is paused
computers? -> machine
ration(s|ed)? -> quota
in-sync cop(y|ies) -> in-sync replica
END
)

# The changelog is left out, because it names the old words beside the new ones.
folders=(runtime rpc membership actors modules tools samples deploy)
sources() { find "${folders[@]}" -type f -not -path '*/tests/*' -not -path '*/third_party/*' "$@"; }
mapfile -t pages < <(
  find README.md CONTRIBUTING.md docs -name '*.md'
  ls tools/troupe.cc modules/*/command/*_commands.cc # Their help is in strings of many lines.
  sources \( -name '*.md' -o -name '*.html' -o -name '*.yml' -o -name '*.yaml' \)
)
mapfile -t code < <(sources \( -name '*.cc' -o -name '*.h' -o -name '*.js' -o -name '*.py' \))

# All lines of the pages, and the code's string literals outside comments, each after its place.
texts=$(mktemp)
trap 'rm -f "$texts"' EXIT
{
  grep -Hn . "${pages[@]}"
  grep -HnoP '^\s*(//|#).*(*SKIP)(*FAIL)|"([^"\\]|\\.)*"' "${code[@]}"
} >"$texts"

status=0
while IFS= read -r line; do
  pattern=${line% -> *} word=${line#* -> }
  while IFS=: read -r file number text; do
    found=$(grep -m1 -oiwE "$pattern" <<<"$text") || continue # It is only in the file's name.
    echo "$file:$number: write \"$word\" instead of \"${found%%$'\n'*}\"" >&2
    status=1
  done < <(grep -iwE "$pattern" "$texts")
done <<<"$retired"
exit "$status"
