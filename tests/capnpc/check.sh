#!/usr/bin/env bash
# check.sh: checks the code that capnpc-troupe writes, and the schemas that it refuses.
#
#   check.sh golden|refused|update CAPNP CAPNPC_TROUPE IMPORT_ROOT...
#
# golden: generates the code of the schemas in this folder, and compares it with the files in
# golden/. The file x.declared.golden has the lines that capnpc-troupe adds to x.capnp.h.
# update: writes the files in golden/ again (CMake target update-golden).
# refused: each schema in refused/ must be refused with exactly the errors that its comments name.
# If a line ends in "# error: TEXT", the error for this line must contain TEXT. A module names
# its own folder of such schemas in TROUPE_REFUSED.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
refused=${TROUPE_REFUSED:-$here/refused}
what=$1 capnp=$2 plugin=$3
shift 3
imports=()
for root in "$@"; do imports+=("-I$root"); done
out=$(mktemp -d)
trap 'rm -rf "$out"' EXIT

# generate ROOT SCHEMA...: writes the code of these schemas to $out.
generate() {
  local root=$1
  shift
  if [[ $1 == */codecs.capnp ]]; then local -x TROUPE_CODECS=1; fi
  TROUPE_SCHEMA_ROOT=$root "$capnp" compile "-o$plugin:$out" "--src-prefix=$root" "${imports[@]}" "$@"
}

make_golden() {
  local name header plain=$out/plain
  generate "$here" "$here"/{account,kinds,money}.capnp
  mkdir "$plain" "$out/golden"
  "$capnp" compile "-oc++:$plain" "--src-prefix=$here" "${imports[@]}" "$here"/{account,kinds,money}.capnp
  for name in account kinds money; do
    # The copies are named *.golden, so no tool formats them.
    for header in troupe.h troupe-inl.h; do
      cp "$out/$name.$header" "$out/golden/$name.$header.golden"
    done
    { diff "$plain/$name.capnp.h" "$out/$name.capnp.h" || true; } | grep '^>' | cut -c3- >"$out/golden/$name.declared.golden"
    cmp "$plain/$name.capnp.c++" "$out/$name.capnp.c++"
  done
}

# check_refused SCHEMA: expects exactly the errors that the comments in the schema name.
check_refused() {
  local schema=$1 errors line text status=0
  if errors=$(generate "$refused" "$schema" 2>&1 >/dev/null); then
    echo "$schema was not refused" >&2
    return 1
  fi
  errors=$(grep ': error: ' <<<"$errors" || true)
  while IFS=: read -r line text; do
    text=${text##*# error: }
    if ! grep -qF -- "$text" <<<"$(grep -F "$schema:$line: error: " <<<"$errors")"; then
      echo "$schema:$line: is to be refused with: $text" >&2
      status=1
    fi
  done < <(grep -n '# error: ' "$schema")
  if [[ $(grep -c . <<<"$errors") != $(grep -c '# error: ' "$schema") ]]; then status=1; fi
  ((status == 0)) || printf 'told was:\n%s\n' "$errors" >&2
  if compgen -G "$out/*.h" >/dev/null; then
    echo "$schema was refused, but code was written" >&2
    status=1
  fi
  return "$status"
}

case $what in
  golden)
    make_golden
    diff -u "$here/golden" "$out/golden" ||
      { echo "if this is what it should be: cmake --build BUILD --target update-golden" >&2; exit 1; }
    ;;
  update)
    make_golden
    mkdir -p "$here/golden"
    cp "$out"/golden/* "$here/golden"
    ;;
  refused)
    status=0
    for schema in "$refused"/*.capnp; do check_refused "$schema" || status=1; done
    exit "$status"
    ;;
  *) echo "no \"$what\"" >&2; exit 2 ;;
esac
