#!/usr/bin/env bash
# image.sh PROGRAM NAME [TROUPE]: makes a container image with a node and the command troupe
# (see Dockerfile). Uses podman, or else docker.
set -euo pipefail
root=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/..
program=$1 name=$2 troupe=${3:-$root/build/release/static/troupe}
[[ -f $troupe ]] || (($# > 2)) || "$root/dev" build release troupe-static
engine=(podman build --format docker)
command -v podman >/dev/null || engine=(docker build)
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
"$root/deploy/image_context.sh" "$folder" "$program" "$troupe"
"$root/deploy/notices.sh" "$program" >"$folder/root/NOTICES"
"${engine[@]}" --tag "$name" "$folder"
