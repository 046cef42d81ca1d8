#!/usr/bin/env bash
# image.sh PROGRAM NAME [TROUPE]: makes a container image with a node and the command troupe, both
# linked statically (see Dockerfile). Uses podman, or else docker.
set -euo pipefail
root=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/..
program=$1 name=$2 troupe=${3:-$root/build/release/static/troupe}
[[ -f $troupe ]] || (($# > 2)) || "$root/dev" build release troupe-static
engine=(podman build --format docker)
command -v podman >/dev/null || engine=(docker build)
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
mkdir "$folder/data"  # Becomes /data.
install "$program" "$folder/node"
install "$troupe" "$folder/troupe"
"$root/deploy/system_data.sh" "$folder/system"
"$root/deploy/notices.sh" >"$folder/NOTICES"
# The programs are built already, so only the last stage is needed.
sed -n '/^FROM scratch/,$ { s/--from=compiled //; s#/out/##; p }' "$root/Dockerfile" >"$folder/Dockerfile"
"${engine[@]}" --tag "$name" "$folder"
