#!/usr/bin/env bash
# system_data.sh FOLDER: copies the files of this machine that a node needs in an otherwise empty
# image. FOLDER stands for the image's root.
set -euo pipefail
zones=/usr/share/zoneinfo authorities=/etc/ssl/certs/ca-certificates.crt
if [[ ! -f $zones/Etc/UTC || ! -f $authorities ]]; then
  echo "system_data.sh: install the packages tzdata and ca-certificates" >&2
  exit 1
fi
umask 022  # The node does not run as root.

# The time zones of reminders. posix/ and right/ have them all again, and localtime is this machine's.
mkdir -p "$1$zones"
tar --create --directory $zones --exclude ./posix --exclude ./right --exclude ./localtime . |
  tar --extract --directory "$1$zones"
# The authorities for requests by https, where Debian's OpenSSL looks for them.
install -D --mode 644 $authorities "$1/usr/lib/ssl/cert.pem"
