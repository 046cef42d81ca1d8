#!/usr/bin/env bash
# check_requests.sh ROOT: finds all requests in the schemas and the code, and checks that the table
# in docs/security.md has each of them, with who may send it and what it may cost.
set -euo pipefail
cd "$1"

sources() {
  find rpc membership actors modules \( -name tests -o -name samples -o -name node_modules \) -prune \
    -o -name "$1" -print
}
code() { cat /dev/null "$@" | sed -e 's|//.*||' -e 's/#.*//'; }
mapfile -t schemas < <(sources '*.capnp')
mapfile -t files < <(sources '*.h'; sources '*.cc')

# as GROUP PATTERN: prints "GROUP NAME" for each match. Fails if there is none, so that a change of
# the code cannot blind this test.
as() { grep -oP "$2" | sed "s|^|$1 |" || { echo "found no request of $1" >&2; exit 1; }; }
block() { code "$1" | tr '\n' ' ' | grep -oP "$2[^{;]*\{\K[^}]*"; }  # FILE BEGINNING

requests() {
  block rpc/wire.capnp 'enum LinkKind' | as link '\w+(?= @)'
  code "${schemas[@]}" | as frame '^const \Kkind\w+'
  block membership/gossip.capnp 'body :union' | as datagram '\w+(?= @)'
  code membership/service/gossip_shell.cc | as datagram '\w+(?=::Parse\(datagram)'
  code "${files[@]}" | tr -s '\n ' ' ' |
    as framework 'inline constexpr uint16_t \Kk\w+Method(?= =)|\w+(?= = PartMethod\()'
  code "${schemas[@]}" | awk '/^interface/ { name = $2 } /^}/ { name = "" }
                              name && /^  [a-z][A-Za-z0-9]* @[0-9]/ { print name, $1 }'
  block modules/compute/bulk/bulk_connection.h 'enum class Service' | as bulk '\bk\w+'
  block modules/compute/blobs/blob_protocol.h 'enum class Kind' | as blob '\bk\w+'
  # A table of routes such as public_routes.h is the group `public`.
  for file in $(sources '*_routes.h' | grep ^modules); do
    code "$file" | as "$(basename "$file" _routes.h)" '"\K/[^"]*(?="})'
  done
  code modules/{http,dashboard}/server/*.cc | sed 's|== "|&/|g' |
    as http '(path\[0\]|first) == "\K[^"]+'
  # Any other protocol lists its requests in an enum whose name ends with Request.
  for file in $(grep -lP 'enum class \w+Request\b' "${files[@]}"); do
    name=$(grep -oP 'enum class \K\w+Request\b' "$file")
    block "$file" "enum class $name" | as "$name" '\bk\w+'
  done
}

found=$(set -e; requests)
sort -u <<<"$found" | awk -F '|' '
  FILENAME != "-" {
    if (/^## /) inside = /^## Every request/
    if (inside && NF == 6 && $4 ~ /[a-z]/ && $5 ~ /[a-z]/) listed[$2] = listed[$2] $3
    next
  }
  {
    split($0, words, " ")
    names = listed[" " words[1] " "]
    if (index(names, "`" words[2] "`") || (words[2] ~ /^\/[a-z]+$/ && index(names, "`" words[2] "/"))) next
    print "docs/security.md, \"Every request\", lacks: " $0
    bad = 1
  }
  END { exit bad }' docs/security.md - >&2
