#!/bin/sh
# check_syntax.sh COMMAND...: runs the compiler command without generating code, and writes an empty
# object file. Precompiled headers are built as usual. The code that Cap'n Proto generates is left
# out.
set -eu

object= previous=
for argument; do
  [ "$previous" != -o ] || object=$argument
  previous=$argument
done
case $object in
  *.gch | *.pch) exec "$@" ;;
  *.capnp.c++.o) echo "$object:" >"$object.d" ;;
  *) "$@" -fsyntax-only ;;
esac
: >"$object"
