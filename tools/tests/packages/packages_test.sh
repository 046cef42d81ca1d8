#!/usr/bin/env bash
# packages_test.sh BUILD: makes the Debian packages of a build, and checks their files and what they
# depend on. clean_root_test.sh installs such packages.
set -euo pipefail

build=$1
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cpack --config "$build/CPackConfig.cmake" -B "$work" >"$work/log" 2>&1 || { cat "$work/log"; exit 1; }

fail() { echo "$*" >&2; exit 1; }
# package NAME: reads the package's files and fields.
package() {
  name=$1
  files=$(dpkg-deb --fsys-tarfile "$work/$name"_*.deb | tar -t)
  depends=$(dpkg-deb --field "$work/$name"_*.deb Depends)
}
has() { for file in "$@"; do grep -qx "./usr/$file" <<<"$files" || fail "$name has no $file"; done; }
lacks() { if grep -x "./usr/$1" <<<"$files"; then fail "$name has the file above"; fi; }
needs() {
  for other in "$@"; do
    grep -qE "(^|, )$other( |,|$)" <<<"$depends" || fail "$name does not depend on $other: $depends"
  done
}

package troupe-tools
has bin/troupe{,-postgres} share/man/man1/troupe.1.gz share/bash-completion/completions/troupe \
  share/zsh/vendor-completions/_troupe share/doc/troupe-tools/copyright
needs 'libcapnp-[0-9.]+' 'libuv1(t64)?' libc6 libcsv3 libsqlite3-0 libedit2 libpq5

package libtroupe-dev
has bin/capnpc-troupe lib/libtroupe_{runtime,rpc,membership,actors,sim,testing}.a \
  lib/cmake/troupe/troupe-config.cmake lib/pkgconfig/troupe-{actors,client}.pc \
  include/troupe/actors/{main.h,troupe.capnp,troupe.capnp.h} share/troupe/new.sh \
  share/troupe/new/CMakeLists.txt bin/troupe-mpicc lib/troupe/mpi/{lib/libtroupe_mpi.so,include/troupe_checkpoints.h}
lacks bin/troupe
lacks bin/troupe-postgres
needs troupe-tools 'g\+\+' cmake make pkgconf capnproto libcapnp-dev libuv1-dev librocksdb-dev \
  libabsl-dev libssl-dev libgmock-dev

package troupe-node
has lib/systemd/system/troupe@.service lib/sysusers.d/troupe.conf
has lib/systemd/system/troupe-backup@.service lib/systemd/system/troupe-backup@.timer
has lib/systemd/system/troupe-{archive,postgres}@.service share/doc/troupe-node/examples/shop-{archive,postgres}.env
grep -qx ./etc/troupe/ <<<"$files" || fail "troupe-node has no /etc/troupe"
needs troupe-tools systemd 'librocksdb[0-9.]+(t64)?'
