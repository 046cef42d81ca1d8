#!/usr/bin/env bash
# notices.sh: prints the licences of troupe and of the libraries and data that an image may contain.
# It takes them from the installed Debian packages, and warns of each that it does not find.
set -euo pipefail

cat "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../LICENSE"
for package in ca-certificates tzdata libc6 libstdc++6 nlohmann-json3-dev zlib1g-dev \
  lib{absl,bz2,capnp,lz4,rocksdb,snappy,ssl,tomlplusplus,uv1,xxhash,zstd}-dev; do
  printf '\n==> %s <==\n' "$package"
  cat "/usr/share/doc/$package/copyright" || echo "notices.sh: add the licence of $package yourself" >&2
done
# The notices refer to these texts.
[[ ! -d /usr/share/common-licenses ]] || tail --lines +1 /usr/share/common-licenses/{BSD,GPL-[23],LGPL-2.1}
