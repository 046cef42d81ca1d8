#!/bin/sh
# cached.sh ROOT CCACHE COMMAND...: runs the compiler command through ccache, so that all clones of
# troupe share their results. ROOT is the top folder of this clone, and is part of no key.
set -eu

root=$1 ccache=$2
shift 2
object='' previous=''
for argument; do
  [ "$previous" != -o ] || object=$argument
  previous=$argument
done

case $object in
  *.gch | *.pch)
    # A precompiled header has the paths of its clone, and other bytes each time that it is made. So
    # it is not cached, and ccache knows it by a checksum of the headers in it.
    "$@"
    for argument; do
      shift
      [ "$argument" != "$object" ] || argument=$object.text
      [ "$argument" != -emit-pch ] || argument=-E # Otherwise clang writes the binary form again.
      set -- "$@" "$argument"
    done
    "$@" -E -dD
    sed "s|$root||g" "$object.text" | sha256sum >"$object.sum"
    rm "$object.text"
    ;;
  *)
    export CCACHE_BASEDIR="$root" CCACHE_NOHASHDIR=1 CCACHE_PCH_EXTSUM=1
    # Without this sloppiness, ccache keeps nothing that was compiled with precompiled headers.
    export CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime
    # ccache leaves the root in the path of the header that comes after clang's -Xclang -include.
    for argument; do
      shift
      case $previous$argument in -Xclang*.hxx) argument=${argument#"$PWD"/} ;; esac
      set -- "$@" "$argument"
      previous=$argument
    done
    exec "$ccache" "$@"
    ;;
esac
