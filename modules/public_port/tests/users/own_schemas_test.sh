#!/usr/bin/env bash
# own_schemas_test.sh MODULES: checks that public rules know all of troupe's own interfaces.
set -euo pipefail
grep -rl '^interface' --include='*.capnp' --exclude-dir=tests --exclude-dir=samples \
  "$1" "$1/../tools/capnpc" |
  while read -r schema; do
    id=$(sed -n 's/^@\(0x[0-9a-f]*\);.*/\1/p' "$schema")
    grep -q "$id" "$1/permissions/rules.cc" || {
      echo "FAIL: kOwnSchemaFiles lacks $id of $schema"
      exit 1
    }
  done
