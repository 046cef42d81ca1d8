#!/usr/bin/env bash
# new_user.sh: runs in the new system that clean_root_test.sh makes. /packages has the .deb files
# and a project with a Makefile.
set -euo pipefail
cd /root

# step NAME COMMAND...: runs a command, and prints the seconds that it took. Prints the output of
# the command if it fails.
step() {
  local name=$1 start=$EPOCHREALTIME
  shift
  "$@" >/tmp/log 2>&1 </dev/null || { cat /tmp/log; echo "failed: $name: $*"; exit 1; }
  echo "$(((${EPOCHREALTIME/./} - ${start/./}) / 100000))" | sed -E "s/(.)\$/.\1 s  $name/; s/^\./0./"
}

step "apt-get update" apt-get update
step "apt-get install, download" apt-get install --yes --download-only /packages/*.deb
step "apt-get install" apt-get install --yes /packages/*.deb

start=$SECONDS
step "troupe new" troupe new shop
step "cmake" cmake -S shop -B shop/build
step "build" cmake --build shop/build --parallel "$(nproc)"
shop/build/shop >shop/log 2>&1 &
answers() { for _ in {1..100}; do "$@" && return; sleep 0.1; done; return 1; }
step "the actor answers" answers troupe call Counter/visits add '{"by": 5}'
grep '"value":5' /tmp/log
echo "$((SECONDS - start)) s from the installed packages to the first answer"
step "tests of the project" ctest --test-dir shop/build --output-on-failure --no-tests=error
kill %1
wait

cd /packages/project
step "a project with a Makefile" make
step "its node" ./shop --help

cp /root/shop/build/shop /usr/local/bin/
cp /usr/share/doc/troupe-node/examples/shop.toml /etc/troupe/
step "settings of a service" runuser -u troupe -- shop --config /etc/troupe/shop.toml --print-config
step "systemd unit" systemd-analyze --man=no verify troupe@shop.service troupe-backup@shop.{service,timer}
