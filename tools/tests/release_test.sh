#!/usr/bin/env bash
# release_test.sh DIST: installs and uses the files of a release, except the packages for Debian and
# conda, which the scripts in packages/ test. The image is the node, and all others call it. Needs root, and
# has no network but its own loopback. `./dev release test` runs this script.
set -euo pipefail
[[ ${2:-} == inside ]] || exec unshare --net "$0" "$1" inside
ip link set lo up

dist=$(readlink -f "$1") here=$(dirname "$(readlink -f "$0")")
work=$(mktemp -d) node=troupe-release-$$
trap 'podman rm --force --ignore --volumes --time 0 "$node" >/dev/null; rm -rf "$work"' EXIT
trap 'echo "FAILED: $BASH_COMMAND" >&2' ERR
# shellcheck source=deploy/podman.sh
source "$here/../../deploy/podman.sh" "$work"
cd "$work"

# greets WHO COMMAND...: the command must greet the actor once more, and print how often that was.
times=0
greets() {
  local said
  said=$("${@:2}")
  [[ ${said//[^0-9]/} == $((++times)) ]] || { echo "FAILED: $1: expected $times, got $said" >&2; exit 1; }
  echo "$1 has called the node"
}

(cd "$dist" && GLOBIGNORE=SHA256SUMS && sha256sum -- * | diff - SHA256SUMS)
echo "each file has its checksum"

image=$(podman load --quiet --input "$dist"/*-image-*.tar.xz | sed 's/.* //')
name=troupe-${image##*:}
podman run --detach --pull=never --name "$node" --network host --read-only --cap-drop all --no-healthcheck \
  --env TROUPE_LISTEN=127.0.0.1:7100 "$image" >/dev/null
for _ in {1..60}; do ! podman exec "$node" /node --probe ready &>/dev/null || break; sleep 0.5; done
greets "the command in the image" podman exec "$node" troupe call Greeter/world greet

tar -xf "$dist/$name"-linux-*.tar.gz
grep --quiet "OpenSSL Project" "$name"-linux-*/NOTICES
greets "the command without any library" chroot "$name"-linux-* /troupe call Greeter/world greet

/usr/bin/python3 -m venv python
python/bin/pip install --quiet --no-index "$dist"/*.whl
greets Python python/bin/python -I -c 'from troupe_client import Client
print(Client("http://127.0.0.1:7100").actor("Greeter", "world").greet().times)'

npm install --loglevel error --offline --prefix . "$dist"/*.tgz >/dev/null
greets JavaScript node --input-type=module --eval 'import { Client } from "troupe-client";
console.log(String((await new Client("http://127.0.0.1:7100").actor("Greeter", "world").greet({})).times));'
[[ $(node_modules/.bin/troupe-client types http://127.0.0.1:7100) == *Greeter* ]]

tar -xf "$dist/$name-docs.tar.gz"
grep -q troupe "$name-docs/index.html"
echo "the documents have their first page"

# The step `core` of .ci/long compiles such an archive.
tar -xf "$dist/$name.tar.gz"
cmake -S "$name" -B build -G Ninja >/dev/null
echo "CMake finds all that it needs in the source archive"

tar -xf "$dist/$name-deploy.tar.gz"
"$here/kubernetes/scenes.sh" "$dist/$name"-image-*.tar.xz "$name-deploy/kubernetes" "$name"-linux-*/troupe kill
