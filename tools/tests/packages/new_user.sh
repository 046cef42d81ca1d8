#!/usr/bin/env bash
# new_user.sh: runs in the new system that clean_root_test.sh makes. /packages has the .deb files
# and a project with a Makefile.
set -euo pipefail
cd /root

# quietly COMMAND...: shows the output of a command only if it fails.
quietly() { "$@" >/tmp/log 2>&1 </dev/null || { cat /tmp/log; echo "failed: $*"; exit 1; }; }

quietly apt-get update
quietly apt-get install --yes /packages/*.deb
echo "$SECONDS s  apt-get install"
/packages/first_service.sh

cd /packages/project
quietly make
quietly ./shop --help
echo "a project with a Makefile builds, too"

cp /root/shop/build/shop /usr/local/bin/
cp /usr/share/doc/troupe-node/examples/shop.toml /etc/troupe/
quietly runuser -u troupe -- shop --config /etc/troupe/shop.toml --print-config
quietly systemd-analyze --man=no verify troupe@shop.service troupe-backup@shop.{service,timer} \
  troupe-{archive,postgres}@shop.service
