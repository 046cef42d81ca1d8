#!/usr/bin/env bash
# Checks that next_version.patch still applies, without the build that `./dev versions` needs.
set -euo pipefail
cd "$(dirname "$(readlink -f "$0")")/../../.."
patch --dry-run --silent --force --fuzz 0 -p1 <tools/tests/versions/next_version.patch || {
  echo "tools/tests/versions/next_version.patch no longer applies: change it as you have changed the code" >&2
  exit 1
}
