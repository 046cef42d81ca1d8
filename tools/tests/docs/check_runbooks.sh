#!/usr/bin/env bash
# check_runbooks.sh ROOT: checks that each alert has a section in docs/runbooks.md, and the reverse.
set -euo pipefail
cd "$1"
diff --label alerts.yml --label runbooks.md --unified=0 \
  <(sed -n 's/^ *- alert: //p' deploy/prometheus/alerts.yml | sort) \
  <(sed -n 's/^### \(Troupe\)/\1/p' docs/runbooks.md | sort) >&2
