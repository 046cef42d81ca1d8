#!/usr/bin/env bash
# wordfreq_test.sh TROUPE BIN: counts words with MapReduce, and kills the node of the driver in
# mid-run. The counts must equal those of tr, sort and uniq. Also checks the sample that sorts.
set -Eeuo pipefail
export LC_ALL=C

command=$(realpath "$1") bin=$(realpath "$2")
source "$(dirname "${BASH_SOURCE[0]}")/../../../tests/work_directory.sh"
pids=()
trap 'echo "failed: $BASH_COMMAND" >&2; tail -n 20 "$work/log" >&2' ERR
cd "$work"

# Copies the messages of `troupe run` to the log. Kills the node with the rank once a third of the
# map tasks have ended.
kill_in_mid_run() {
  local line victim='' killed=0
  while IFS= read -r line; do
    echo "$line"
    if [[ $line =~ pid\ ([0-9]+),.*rank\ 0 ]]; then victim=${BASH_REMATCH[1]}; fi
    if [[ -n $victim && $line =~ map\ ([0-9]+)/([0-9]+) ]] &&
      ((!killed && 3 * BASH_REMATCH[1] >= BASH_REMATCH[2])); then
      kill -9 "$victim" || true
      killed=1
    fi
  done >log
}

# Up to 30 MB of text. The job gets it ten times, so that it lasts long enough for the kill.
mkdir text
cp -L /usr/share/common-licenses/* text
(find /usr/include -type f -print0 | sort -z | xargs -0 cat || true) 2>/dev/null |
  head -c 30000000 >text/headers
for file in text/*; do cat "$file" && echo; done | tr -cs A-Za-z '\n' | grep . | sort | uniq -c |
  awk '{ print 10 * $1, $2 }' | sort >expected

# On a busy machine, the kill may come too late, or hit a node that has no map output.
for _ in 1 2 3 4 5; do
  { "$command" run -n 1 "$bin/troupe-wordfreq" text{,,,,,,,,,} >result; } 2>&1 | kill_in_mid_run
  sort wordfreq.txt | cmp - expected
  grep -q '</svg>' wordfreq.svg
  rm wordfreq.*
  if grep -q 'the team starts again' log && grep -q ' [1-9][0-9]* ran again' result; then break; fi
done
grep -q 'the team starts again' log
grep ' [1-9][0-9]* ran again' result

# Each record is a line of 99 letters and digits, so sort(1) can check the output.
head -c $((99 * 3 * 50000)) /dev/urandom | base64 -w 99 >records
"$command" run -n 1 "$bin/troupe-sort" records sorted 2>log
sort -s -k 1.1,1.10 records | cmp - sorted
