#!/usr/bin/env bash
# describe.sh TROUPE DIR: writes the manual page of the command `troupe`, and its completion for
# bash and zsh, to DIR.
set -euo pipefail

troupe=$1 to=$2
mkdir -p "$to"
"$troupe" completion bash >"$to/troupe.bash"
# zsh loads the file when the user completes `troupe` for the first time, and then calls it.
{ echo '#compdef troupe'; "$troupe" completion zsh; echo '_bash_complete -F _troupe'; } >"$to/_troupe"
{
  cat <<'END'
.TH TROUPE 1 "" "troupe" "User Commands"
.SH NAME
troupe \- show, call and repair a cluster of actors
.SH DESCRIPTION
.nf
END
  "$troupe" help --all | sed -e 's/\\/\\e/g' -e 's/-/\\-/g' -e "s/^[.']/\\\\\&&/"
} >"$to/troupe.1"
