#!/usr/bin/env bash
# clean_root_test.sh PACKAGES WORK: tests the .deb files of the folder PACKAGES in new Debian systems that
# have nothing else. In the first system, it does what a new user does: creates a project, builds
# it, and kills one of three nodes. Prints the time of each step. The second system has only
# the packages for servers, and runs the program of the first one as a service.
#
# The systems are folders in WORK, and have the same release of Debian as this machine. Needs root,
# debootstrap and systemd-nspawn. `./dev packages test` runs this script.
set -euo pipefail

packages=$1 systems=$2
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=/dev/null
release=$(. /etc/os-release && echo "$VERSION_CODENAME")
base=$systems/$release-root
if [[ ! -f $base/.made ]]; then
  rm -rf --one-file-system "$base"
  debootstrap --variant=minbase "$release" "$base" >"$systems/debootstrap.log"
  touch "$base/.made"
fi
work=$(mktemp -d "$systems/test-XXXXXX")
trap 'rm -rf --one-file-system "$work"' EXIT

# new_system NAME: makes a system in $work/NAME, with the .deb files in /packages.
new_system() {
  cp -a "$base" "$work/$1"
  # Lets dpkg install without waiting for the disk.
  echo force-unsafe-io >"$work/$1/etc/dpkg/dpkg.cfg.d/unsafe-io"
  mkdir "$work/$1/packages"
  cp "$packages"/*.deb "$here"/new_*.sh "$here/first_service.sh" "$work/$1/packages"
}
# inside NAME ARGUMENT...: runs a command in a system. The option -b starts systemd there.
inside() {
  local name=$1
  shift
  timeout 1800 systemd-nspawn --quiet --register=no --keep-unit --resolv-conf=copy-host \
    --setenv=DEBIAN_FRONTEND=noninteractive --directory="$work/$name" "$@" </dev/null
}

new_system user
cp -r "$here/../install" "$work/user/packages/project"
inside user /packages/new_user.sh

new_system server
inside server /bin/sh -ec 'apt-get update
  apt-get install --yes --no-install-recommends /packages/troupe-*.deb systemd-sysv' >"$work/log" 2>&1 ||
  { cat "$work/log"; exit 1; }
cp "$work/user/root/shop/build/shop" "$work/server/usr/local/bin"
inside server --private-network --boot systemd.run=/packages/new_server.sh >"$work/log" 2>&1 || true
cat "$work/server/result" || cat "$work/log"
grep -qx "the service has answered" "$work/server/result"
