#!/usr/bin/env bash
# Applies the patches of this folder to a copy of the sources. See README.md.
#
# patches.sh copy DIR   makes DIR a copy of this checkout with all patches. Writes only the files
#                       that differ, so that a build from DIR stays incremental.
# patches.sh check      checks that all patches apply, and that each switch is used and listed.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Lists the files below a directory, without those of builds and of git.
files_in() {
  (cd "$1" && find . \( -path ./build -o -name .git -o -name .cache \) -prune -o -type f -print)
}
# Lists the files that these patches change.
changed_by() { sed -n 's|^+++ b/||p' "$@" | sort -u; }

patches=()
for patch in tests/mutations/*.patch; do
  # The core also builds without the folder modules/.
  [[ ! -d modules && $(changed_by "$patch") == modules/* ]] || patches+=("$patch")
done

# Puts the patched files into $work, and no others.
apply_all() {
  local patch file status=0
  for file in $(changed_by "${patches[@]}"); do
    [[ ! -f $file ]] || cp --parents "$file" "$work"
  done
  for patch in "${patches[@]}"; do
    # With fuzz, patch would drop the only lines of context, and insert the code anywhere.
    patch -d "$work" -p1 --fuzz=0 --force --silent --no-backup-if-mismatch --reject-file=- <"$patch" &&
      continue
    echo "$patch no longer applies; tests/mutations/README.md says how to renew it" >&2
    status=1
  done
  ((status == 0)) || exit 1
  for file in $(changed_by "${patches[@]}"); do
    sed -i '1i #include "mutations/patched.h"' "$work/$file"
  done
}

copy() {
  local to=$1 file from
  apply_all
  touch "$work/.patched"  # CMakeLists.txt looks for this file.
  mkdir -p "$to"
  { files_in . && echo ./.patched; } | sort >"$work/.list"
  files_in "$to" | sort | comm -23 - "$work/.list" | (cd "$to" && xargs -r -d '\n' rm)
  while IFS= read -r file; do
    from=$file
    [[ ! -f $work/$file ]] || from=$work/$file
    cmp -s "$from" "$to/$file" && continue
    mkdir -p "$to/${file%/*}"
    cp --preserve=mode "$from" "$to/$file"
  done <"$work/.list"
}

# Prints the names of the switches that these files declare, or that they test.
declared_in() { sed -n 's/^inline constexpr Mutation \(k[A-Za-z]*\){.*/\1/p' "$@" | sort -u; }
tested_in() { grep -ohE 'Mutated\(k[A-Za-z]+' "$@" | cut -d'(' -f2 | sort -u; }

status=0
# expect_all WHAT NAMES AMONG: reports each of the NAMES that is not AMONG the others.
expect_all() {
  local name
  for name in $(comm -23 <(echo "$2") <(echo "$3")); do
    echo "the switch $name $1" >&2
    status=1
  done
}

check() {
  local sources guards patched added
  apply_all
  mapfile -t sources < <(files_in . | grep -E '\.(h|cc)$' | grep -v /tests/)
  guards=$(declared_in "${sources[@]}") patched=$(declared_in tests/mutations/patched.h)
  added=$(grep -h '^+' tests/mutations/*.patch | tested_in)
  expect_all "is declared, but skips no guard" "$guards" "$(tested_in "${sources[@]}")"
  expect_all "is declared, but no patch uses it" "$patched" "$added"
  expect_all "is used by a patch, but is not in patched.h" "$added" "$patched"
  if [[ -d modules ]]; then
    expect_all "is not in tests/whole/mutations.h" "$(sort <<<"$guards"$'\n'"$patched")" \
      "$(grep -oE '&k[A-Za-z]+' tests/whole/mutations.h | cut -c2- | sort -u)"
  fi
  exit "$status"
}

case ${1:-} in
  copy) copy "${2:?copy needs a directory}" ;;
  check) check ;;
  *) echo "usage: patches.sh copy DIR | check" >&2; exit 2 ;;
esac
