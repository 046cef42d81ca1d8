#!/usr/bin/env bash
# new_server.sh: runs in a booted system that has the packages troupe-node and troupe-tools, and the
# program of a user in /usr/local/bin/shop. Runs the program as a service, and calls its actor.
# Writes its output to /result.
set -euo pipefail
exec >/result 2>&1

echo 'listen = "127.0.0.1:7100"' >/etc/troupe/shop.toml
systemctl enable --now troupe@shop
trap 'systemctl status --no-pager troupe@shop troupe-archive@shop' ERR
answer=
for _ in {1..50}; do
  answer=$(troupe call Counter/visits add '{"by": 5}') && break
  sleep 0.1
done
[[ $answer == '{"value":5}' ]]
[[ $(stat --format=%U /var/lib/troupe/shop/identity) == troupe ]]
echo TROUPE_NODES=127.0.0.1:7100 >/etc/troupe/shop-backup.env
systemctl enable --now troupe-backup@shop.timer
systemctl start troupe-backup@shop
troupe backup --verify /var/lib/troupe-backups/shop
sed 's/^TROUPE_NODES=.*/TROUPE_NODES=127.0.0.1:7100/; /^TROUPE_CERTS/d; s/10.0.0.4/127.0.0.1/' \
  /usr/share/doc/troupe-node/examples/shop-archive.env >/etc/troupe/shop-archive.env
systemctl enable --now troupe-archive@shop
for _ in {1..100}; do ! troupe archive --list /var/lib/troupe-archives/shop/1 2>/dev/null || break; sleep 0.3; done
systemctl stop troupe-archive@shop
[[ $(systemctl show --value --property=Result troupe-archive@shop) == success ]]
troupe backup --verify /var/lib/troupe-archives/shop/1
systemctl stop troupe@shop
[[ $(systemctl show --value --property=Result troupe@shop) == success ]]
echo "the service has answered"
