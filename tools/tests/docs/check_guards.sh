#!/bin/bash
# The pages name tests after the words "Guarded by". Checks that all these tests exist.
#
# check_guards.sh PROJECT
set -euo pipefail
cd "$1"
exec awk '
  # Each piece between backticks looks like `file: Suite.Name, Suite.Name/Parameter, Suite.*`.
  /Guarded by/ {
    n = split($0, pieces, "`")
    for (i = 2; i <= n; i += 2) {
      if (pieces[i] !~ /^[a-z_\/]*tests\/[^ ]*: /) continue
      file = pieces[i]; sub(/: .*/, "", file)
      names = pieces[i]; sub(/^[^:]*: /, "", names)
      if (!(file in text)) {
        while ((getline line < file) > 0) text[file] = text[file] line " "
        gsub(/[ \t]+/, " ", text[file])
      }
      if (text[file] == "") { print FILENAME ":" FNR ": no file " file; bad = 1; continue }
      count = split(names, name, /, */)
      for (j = 1; j <= count; ++j) {
        checked++
        sub(/\/.*/, "", name[j])
        split(name[j], part, ".")
        wanted = "(" part[1] ", " (part[2] == "*" ? "" : part[2] ")")
        if (name[j] == "*") wanted = "TEST"
        if (index(text[file], wanted)) continue
        print FILENAME ":" FNR ": no test " name[j] " in " file
        bad = 1
      }
    }
  }
  END {
    if (checked < 100) { print "docs/protocol.md: only " checked + 0 " tests found"; bad = 1 }
    exit bad
  }' docs/*.md modules/*/*.md
