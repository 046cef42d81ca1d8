#!/usr/bin/env bash
# image.sh PROGRAM NAME: makes a container image with one statically linked node (see Dockerfile).
# Uses podman, or else docker.
set -euo pipefail
program=$(readlink -f "$1") name=$2
engine=(podman build --format docker)
command -v podman >/dev/null || engine=(docker build)
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
mkdir "$folder/data"  # Becomes /data.
ln "$program" "$folder/node" 2>/dev/null || cp "$program" "$folder/node"
# The program is built already, so only the last stage is needed.
sed -n '/^FROM scratch/,$ { s/--from=compiled //; s#/out/##; p }' \
  "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../Dockerfile" >"$folder/Dockerfile"
"${engine[@]}" --tag "$name" "$folder"
