#!/usr/bin/env bash
# release.sh: gathers all that users download in build/dist. `./dev release` builds the parts, and
# then runs this script. SHA256SUMS is written last, so a folder that has it is complete.
set -euo pipefail
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."

out=$PWD/build/dist static=build/release/static
version=$("$static/troupe" --version | cut -d ' ' -f 2)
name=troupe-$version machine=$(dpkg --print-architecture)
rm -rf "$out"
mkdir "$out"

# pack NAME ARGUMENT...: makes NAME.tar.gz, which has the files in a folder NAME.
pack() {
  tar --create --gzip --file "$out/$1.tar.gz" --owner 0 --group 0 --sort name --transform "s#^\.#$1#" "${@:2}"
}

cp build/packages/*.deb "$out"
pack "$name-conda-$machine" --directory build/conda-channel .
git archive --prefix "$name/" --output "$out/$name.tar.gz" HEAD
git archive --prefix "$name-deploy/" --output "$out/$name-deploy.tar.gz" HEAD:deploy kubernetes prometheus
deploy/notices.sh >"$static/NOTICES"
pack "$name-linux-$machine" ./LICENSE --directory "$static" ./NOTICES ./troupe
pack "$name-docs" --directory build/site .

# Without rclone, because Debian's package does not have the notices of the libraries in it.
RCLONE='' deploy/image.sh build/release/bin/troupe-hello "troupe-hello:$version" >/dev/null
# The podman of Debian 12 fails to load this archive if gzip has packed it.
podman save --quiet "troupe-hello:$version" | xz -1 >"$out/$name-image-$machine.tar.xz"

# This is Debian's Python, because Debian's hatchling belongs to it.
(cd modules/clients/python && /usr/bin/python3 -B -m hatchling build --target wheel --directory "$out" >/dev/null)
npm pack --loglevel error --pack-destination "$out" ./modules/clients/javascript >/dev/null

cd "$out"
for file in *; do
  # Each kind of package has its own spelling of a version such as 1.0.0-rc.1.
  [[ ${file//[-~_.]/} == *"${version//[-.]/}"* ]] || { echo "$file must have the version $version, too" >&2; exit 1; }
done
sums=$(sha256sum -- *)
echo "$sums" >SHA256SUMS
du --human-readable "$out"/*
