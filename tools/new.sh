#!/usr/bin/env bash
# new.sh DIR: creates a project from the files in the folder `new` beside this script. Gives the
# project the name of DIR, and its schema a new id. `troupe new` and `./dev new` run this script.
set -euo pipefail

template=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/new
template_id=d04a9c5be72f1386
die() { echo "troupe: new: $*" >&2; exit 1; }

if (($# != 1)) || [[ $1 == -* ]]; then
  echo "troupe: new: expected: new DIR" >&2
  exit 2
fi
directory=$(realpath -m -- "$1")
name=${directory##*/}
[[ $name =~ ^[A-Za-z][A-Za-z0-9_-]*$ ]] ||
  die "\"$name\" cannot name a program: expected a letter, then letters, digits, - and _"
[[ ! $name =~ ^(actors|counter_test|schema|all|clean|help|image|install|package|test)$ ]] ||
  die "\"$name\" is used for something else in the project; choose another name"
if [[ -e $directory ]]; then
  [[ -d $directory ]] || die "$1 exists already, and is not a directory"
  [[ -z $(ls -A -- "$directory") ]] || die "$1 is not empty; name a directory that does not exist yet"
fi
mkdir -p -- "$directory" || die "cannot make $1"
cp -r "$template/." "$directory"
id=$(od -An -N8 -tx1 /dev/urandom | tr -d ' \n')
id=${id/#[0-7]/c}  # The highest bit of a schema id is always set.
find "$directory" -type f -print0 |
  xargs -0 sed -i -e "s/my-troupe-app/$name/g" -e "s/@0x$template_id;/@0x$id;/"
echo "troupe: made $1; README.md there tells how to build it" >&2
