#!/usr/bin/env bash
# record.sh BIN: stores data that the programs in BIN write, which every later version must read:
#
#   released/VERSION.tar.xz           one node, with data of all modules (released_test.sh)
#   released/cluster/VERSION.tar.xz   three nodes, killed amid open work (released_cluster_test.sh)
#
# Run this once for each release, as `./dev versions record`. It never replaces an archive.
set -euo pipefail
bin=$(readlink -f "$1")
here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
version=$("$bin/troupe" --version | cut -d' ' -f2)

# Runs a command with its own network and host name, which RocksDB writes into its files.
apart() {
  unshare --map-root-user --net --uts \
    sh -ec 'ip link set lo up; hostname localhost; exec "$@"' sh "$@"
}

recorded=0
record() {  # ARCHIVE COMMAND...
  if [[ -e $1 ]]; then
    echo "$1 exists, and must not be recorded again" >&2
  else
    apart "${@:2}" "$bin" "$1"
    ((++recorded))
  fi
}

record "$here/released/$version.tar.xz" "$here/record_node.sh"
# The clock is set back, so that the test finds all waits and locks overdue, whenever it runs and
# even on a machine whose clock is behind this one's.
record "$here/released/cluster/$version.tar.xz" \
  env DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 faketime -f -10y "$here/record_cluster.sh"
((recorded > 0))
