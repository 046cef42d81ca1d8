#!/usr/bin/env bash
# faults_test.sh TROUPE BANK: a full disk, a wrong place, and damaged or missing files each give a
# clear error, and never a wrong restore.
set -euo pipefail
program=$2
# shellcheck source-path=SCRIPTDIR
source "$(dirname "${BASH_SOURCE[0]}")/archiving.sh"

place=$work/archive
deposit() { troupe call Account/a deposit "{\"amount\": $1}" >/dev/null; }
new_cluster "$program"
mkdir "$work/home"
touch "$work/home/letter.txt"
fails_with 'has other files, such as letter.txt' troupe archive "$work/home"
fails_with 'expected rclone:store:shop for a remote' troupe archive store:shop
fails_with 'with a colon after the remote' troupe archive rclone:store --dir "$work/local"

# A limit on the size of files stands for a full disk, because mounting one needs rights. The output
# goes through a pipe, which the limit does not concern.
deposit 1
touch "$work/archiver.log"
(trap '' XFSZ && exec troupe archive "$place") > >(cat >>"$work/archiver.log") 2>&1 &
pids[archiver]=$!
until_true has_said archiver 'stored the point'
fails_with 'another archiver is using' troupe archive "$place"
prlimit --pid "${pids[archiver]}" --fsize=10:
until_true has_said archiver 'warning: the archive gets no points: cannot write'
deposit 10
prlimit --pid "${pids[archiver]}" --fsize=unlimited:
await_point "$place"
deposit 100
await_point "$place"
kill_now archiver
[[ $(troupe history Account/a --from "$place" | tr -d '\n') == *:1\}*:11\}*:111\} ]]

new_cluster "$program"
fails_with 'has the archive of another cluster' troupe archive "$place"
fails_with 'has nothing as old as' troupe restore "$place" --at -1d
fails_with 'is in the future' troupe restore "$place" --at 2999-01-01
fails_with 'expected a time such as' troupe restore "$place" --at teatime

# The archiver may have merged files, so each fault concerns all that could stand in.
cp -a "$place" "$work/good"
put_back() { cp -a "$work/good/." "$place"; }
for base in "$place"/bases/*; do printf '\377' | dd of="$base" bs=1 seek=3 conv=notrunc status=none; done
fails_with '.base is damaged' troupe restore "$place"
rm "$place"/bases/*
fails_with 'lacks the file that leads to its point' troupe restore "$place"
put_back

before_last=$(find "$place" -name '*.changes' -printf '%f\n' | sort | tail -n 1 | cut -d- -f1)
find "$place" \( -name "*-$before_last.*" -o -name "$before_last.*" \) -delete
fails_with 'or take the last whole point before it with --at' troupe restore "$place"
fails_with 'this history may lack changes' troupe history Account/a --from "$place"
put_back

# None of these errors has touched the cluster.
says 'restored 1 actors' troupe restore "$place"
says '{"balance":111}' troupe call Account/a balance

# The archiver finds a damaged base by itself, or no later point could be restored.
place=$work/second
start_archiver "$place"
kill_now archiver
printf '\377' | dd of="$(echo "$place"/bases/*)" bs=1 seek=3 conv=notrunc status=none
start_archiver "$place"
until_true has_said archiver 'the archive gets a new base'
until_true says 'is whole: 1 actors' troupe backup --verify "$place"
