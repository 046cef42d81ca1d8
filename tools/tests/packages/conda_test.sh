#!/usr/bin/env bash
# conda_test.sh CHANNEL: does what a new user of the conda package does, and prints the time of each
# step. CHANNEL is the folder that `./dev conda` makes. The user installs the package, creates a
# project, builds it, and kills one of its three nodes. `./dev conda test` runs this script.
set -euo pipefail

channel=$(readlink -f "$1")
here=$(dirname "$(readlink -f "$0")")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

SECONDS=0
micromamba create --yes --quiet --prefix "$work/env" --channel "$channel" --channel conda-forge troupe
echo "$SECONDS s  micromamba create"
# This machine may have troupe's libraries from Debian, too. A user's has not, so none may be used.
micromamba run --prefix "$work/env" "$here/first_service.sh" "-DCMAKE_IGNORE_PREFIX_PATH=/;/usr;/usr/local"
if ldd shop/build/shop | grep -E 'capnp|libuv|absl|rocksdb|ssl|stdc' | grep -v "$work/env"; then
  echo "the program must have the libraries above from the environment" >&2
  exit 1
fi
