#!/usr/bin/env bash
# check_requests.sh ROOT: finds all requests in the schemas, and checks that the table in
# docs/security.md has each of them, with who may send it and what it may cost.
set -euo pipefail
cd "$1"

code() { cat /dev/null "$@" | sed 's/#.*//'; }
mapfile -t schemas < <(find rpc membership actors modules tools/capnpc \
  \( -name tests -o -name samples -o -name node_modules \) -prune -o -name '*.capnp' -print)

# as GROUP PATTERN: prints "GROUP NAME" for each match. Fails if there is none, so that a change of
# the schemas cannot blind this test.
as() { grep -oP "$2" | sed "s|^|$1 |" || { echo "found no request of $1" >&2; exit 1; }; }
block() { code "$1" | tr '\n' ' ' | grep -oP "$2[^{;]*\{\K[^}]*"; }  # FILE BEGINNING

requests() {
  block rpc/wire.capnp 'enum LinkKind' | as link '\w+(?= @)'
  code "${schemas[@]}" | as frame '^const \Kkind\w+'
  block membership/gossip.capnp 'body :union' | as datagram '\w+(?= @)'
  code "${schemas[@]}" | awk '/^interface/ { name = $2 } /^}/ { name = "" }
                              name && /^  [a-z][A-Za-z0-9]* @[0-9]/ { print name, $1 }'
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
    if (index(names, "`" words[2] "`")) next
    print "docs/security.md, \"Every request\", lacks: " $0
    bad = 1
  }
  END { exit bad }' docs/security.md - >&2
