#!/usr/bin/env bash
# check_rooms.sh ROOT LAYER ROOM...: checks that no file of a layer includes a header from a folder
# that comes later in the list of ROOMs. The ROOMs are the layer's sub-folders, in the order in
# which the layer's CMakeLists.txt lists them. The ROOM "." is the layer's top folder.
set -euo pipefail
shopt -s nullglob

cd "$1"
layer=$2
shift 2
rooms=("$@") status=0
# Reports sub-folders that are missing in the list of ROOMs.
for folder in "$layer"/*/; do
  folder=${folder%/}
  [[ " ${rooms[*]} tests samples command page docs " == *" ${folder##*/} "* ]] ||
    { echo "$folder: not among the ROOMS of $layer/CMakeLists.txt" >&2; status=1; }
done
while ((${#rooms[@]})); do
  room=${rooms[0]} files=("$layer/${rooms[0]}"/*.h "$layer/${rooms[0]}"/*.cc)
  rooms=("${rooms[@]:1}")
  for later in "${rooms[@]}"; do
    header="$later/"
    [[ $later != . ]] || header=""
    if grep -nE "^#include \"troupe/$layer/$header[a-z0-9_]+\.h\"" "${files[@]}" /dev/null; then
      echo "The lines above include headers of \"$later\", which comes after \"$room\"" >&2
      status=1
    fi
  done
done
exit "$status"
