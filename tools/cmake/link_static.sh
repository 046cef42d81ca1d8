#!/usr/bin/env bash
# link_static.sh [--without NAME] COMMAND...: runs a link command, but with static libraries instead
# of the shared ones that it names. The program then needs no other file, and runs in an empty
# container. With --without, it leaves out the library libNAME, which the program must not use.
# link_static.sh --missing COMPILER LIBRARY...: prints the static libraries that this machine lacks.
#
# troupe_link_statically() in troupe_containers.cmake sets this as the linker of a target.
set -euo pipefail

without="" checks=false
case $1 in
  --without) without=$2 && shift 2 ;;
  --missing) checks=true && shift ;;
esac

# Static libraries do not name the libraries that they need, unlike shared ones.
needed=(-lssl -lcrypto -ldl -lpthread)
[[ $* != *rocksdb* ]] || needed+=(-lsnappy -llz4 -lzstd -lbz2)
[[ $* != *libedit* ]] || needed+=(-ltinfo -lbsd -lmd)
[[ $* != *rocksdb* && $* != *kj-http* ]] || needed+=(-lz)

command=() libraries=() folders=() missing=()
for argument in "$@"; do
  case $argument in
    */lib"$without".so*) ;;
    *.so | *.so.[0-9]*)
      # libx-1.2.so.3 and libx.so.3 become libx.a. The static library of libuv has another name.
      name=${argument%%.so*}
      [[ -f $name.a ]] || name=$(sed -E 's/-[0-9.]+$//' <<<"$name")
      [[ ! -f ${name}_a.a ]] || name=${name}_a
      [[ -f $name.a ]] || missing+=("${name##*/}.a")
      libraries+=("$name.a") folders+=("${name%/*}")
      if [[ $name == */libcurl ]]; then
        read -ra more < <(PKG_CONFIG_PATH=${name%/*}/pkgconfig pkg-config --static --libs-only-l libcurl)
        needed+=("${more[@]}")
      fi ;;
    *.a | -l*) libraries+=("$argument") ;;
    *) command+=("$argument") ;;
  esac
done

for library in "${needed[@]}"; do
  file=lib${library#-l}.a
  found=$("${command[0]}" "${folders[@]/#/-B}" -print-file-name="$file")
  [[ $found == */* ]] || missing+=("$file")
done
mapfile -t missing < <(printf '%s\n' "${missing[@]}" | sort -u | grep .)
if $checks; then
  echo "${missing[*]}"
  exit
elif ((${#missing[@]} > 0)); then
  echo "link_static.sh: these static libraries are missing: ${missing[*]}" >&2
  exit 1
fi
# In a group, the order of the libraries does not matter.
exec "${command[@]}" -static -s -Wl,--gc-sections "${folders[@]/#/-L}" \
  -Wl,--start-group "${libraries[@]}" "${needed[@]}" -Wl,--end-group
