#!/usr/bin/env bash
# dockerfiles_test.sh ROOT [ARGUMENT...]: builds the Dockerfile of the last commit from its first line,
# and calls the node in the image. After an edit, a second build must install no packages. Also builds
# the dev container. The base image is a new Debian 12, so that no registry of images is needed.
# ARGUMENTs go to `podman build`. `./dev dockerfiles` runs this script.
set -euo pipefail

root=$1 name=troupe-dockerfiles-$$ base=localhost/troupe-debian:12
options=("${@:2}")
work=$(mktemp -d)
trap 'podman rm --force --ignore --volumes --time 0 "$name" >/dev/null; rm -rf --one-file-system "$work"' EXIT
# shellcheck source=deploy/podman.sh
source "$root/deploy/podman.sh" "$work"
cd "$work"

if ! podman image exists $base; then
  debootstrap --variant=minbase bookworm debian >log
  tar --create --directory debian . | podman import --quiet - $base >/dev/null
fi
mkdir tree
git -C "$root" archive HEAD | tar -x -C tree

# build WHAT ARGUMENT...: builds an image, and leaves the output in `log`.
build() {
  SECONDS=0
  podman build --format docker --network host --build-arg BASE=$base "${options[@]}" "${@:2}" tree >log 2>&1 ||
    { cat log; exit 1; }
  echo "$SECONDS s  $1"
}
build "the first build" --tag troupe-from-dockerfile
sed -i 's/"Hello, /"Hello again, /' tree/samples/hello/hello.cc
build "after an edit" --tag troupe-from-dockerfile
if grep "installing Debian packages" log; then exit 1; fi

podman run --detach --pull=never --name "$name" --network none --read-only --cap-drop all --no-healthcheck \
  --env TROUPE_LISTEN=127.0.0.1:7100 troupe-from-dockerfile >/dev/null
podman exec "$name" troupe call Greeter/world greet '{"name": "reader"}' | grep "Hello again, reader"

build "the dev container" --file tree/.devcontainer/Dockerfile --tag troupe-dev-container
podman run --rm --pull=never --network none --volume "$work/tree:/tree" troupe-dev-container \
  /tree/dev build release check-awaits
echo "it compiles without installing anything"
