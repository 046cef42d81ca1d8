#!/usr/bin/env bash
# link_static.sh COMMAND...: runs a link command, but with static libraries instead of the shared
# ones that it names. The program then needs no other file, and runs in an empty container.
#
# troupe_link_statically() in troupe_containers.cmake sets this as the linker of a target.
set -euo pipefail

# Static libraries do not name the libraries that they need, unlike shared ones. These are the needs
# of kj-tls, RocksDB and kj-http.
needed=(-lssl -lcrypto -ldl -lpthread)
[[ $* != *rocksdb* ]] || needed+=(-lsnappy -llz4 -lzstd -lbz2)
[[ $* != *rocksdb* && $* != *kj-http* ]] || needed+=(-lz)

command=() libraries=()
for argument in "$@"; do
  case $argument in
    *.so | *.so.[0-9]*)
      # libx-1.2.so.3 and libx.so.3 become libx.a. The static library of libuv has another name.
      name=${argument%%.so*}
      [[ -f $name.a ]] || name=$(sed -E 's/-[0-9.]+$//' <<<"$name")
      [[ -f $name.a ]] || name=${name}_a
      [[ -f $name.a ]] || {
        echo "link_static.sh: there is no static library for $argument" >&2
        exit 1
      }
      libraries+=("$name.a") ;;
    *.a | -l*) libraries+=("$argument") ;;
    *) command+=("$argument") ;;
  esac
done
# In a group, the order of the libraries does not matter.
exec "${command[@]}" -static -s -Wl,--gc-sections \
  -Wl,--start-group "${libraries[@]}" "${needed[@]}" -Wl,--end-group
