#!/bin/sh
# check_syntax.sh COMMAND...: runs the compiler command without generating code, and writes an empty
# object file. Precompiled headers are built as usual. The sources that Cap'n Proto generates are
# left out, and a command of the linker only writes an empty program.
set -eu

object='' previous=''
for argument; do
  [ "$previous" != -o ] || object=$argument
  previous=$argument
done
case $object in
  *.gch | *.pch) exec "$@" ;;
  *.capnp.c++.o) echo "$object:" >"$object.d" ;;
  *.o) "$@" -fsyntax-only ;;
esac
: >"$object"
