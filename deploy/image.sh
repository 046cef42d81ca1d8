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
"${engine[@]}" --file "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../Dockerfile" \
  --build-arg PROGRAM=given --build-arg BASE=scratch --tag "$name" "$folder"
