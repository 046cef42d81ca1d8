#!/bin/sh
# keep_warnings.sh COMMAND...: runs the compiler command, and keeps its messages beside the object
# file, in OBJECT.warnings. `./dev warnings` fails if one of these files is not empty. So it needs
# no second build with -Werror, and a warning does not stop other builds.
set -u

object='' previous=''
for argument; do
  [ "$previous" != -o ] || object=$argument
  previous=$argument
done
"$@" 2>"$object.warnings"
status=$?
[ ! -s "$object.warnings" ] || cat "$object.warnings" >&2
exit "$status"
