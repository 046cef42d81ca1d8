#!/usr/bin/env bash
# notices.sh [PROGRAM]: prints the licences of troupe, of the libraries and data that an image may
# contain, and of the shared libraries of PROGRAM.
# It takes them from the installed Debian packages, and warns of each that it does not find.
set -euo pipefail

cat "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../LICENSE"
mapfile -t shared < <(ldd "$@" 2>/dev/null | awk '$2 == "=>" { print "*/" $1 }' |
  xargs -r dpkg --search | cut -d : -f 1 | sort -u)
for package in "${shared[@]}" ca-certificates tzdata libc6 libstdc++6 zlib1g-dev \
  lib{absl,bsd,bz2,capnp,csv,edit,lz4,md,ncurses,rocksdb,snappy,sqlite3,ssl,tomlplusplus,uv1,xxhash,zstd}-dev; do
  printf '\n==> %s <==\n' "$package"
  cat "/usr/share/doc/$package/copyright" || echo "notices.sh: add the licence of $package yourself" >&2
done
# Debian's file lists each source of all Boost libraries, in 2 MB, so this takes only the licence.
printf '\n==> Boost.JSON <==\n'
sed -n '/^ Boost Software License - Version/,/^$/p' /usr/share/doc/libboost[0-9]*-dev/copyright | grep . ||
  echo "notices.sh: add the licence of Boost.JSON yourself" >&2
[[ ! -f /usr/share/doc/rclone/copyright ]] || tail --verbose --lines +1 /usr/share/doc/rclone/copyright
# The notices refer to these texts.
[[ ! -d /usr/share/common-licenses ]] || tail --lines +1 /usr/share/common-licenses/{BSD,GPL-[23],LGPL-2.1}
