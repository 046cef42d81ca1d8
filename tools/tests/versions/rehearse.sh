#!/usr/bin/env bash
# rehearse.sh OLD_BIN NEW_BIN: does what docs/guide/upgrading.md describes to a cluster with disks,
# while nodes are killed and clients of both versions make calls. No call may fail, be lost or run
# twice. If both versions have the same format level, it leaves out what needs a higher one.
set -euo pipefail
old=$(readlink -f "$1") new=$(readlink -f "$2")
source "$(dirname "${BASH_SOURCE[0]}")/cluster.sh"

say() { echo "== $SECONDS s: $*"; }
show_versions() { "$1/troupe" status | grep '^troupe '; }
number_in_status() { "$new/troupe" status --json | grep -o "\"$1\":[0-9]*" | head -n 1 | cut -d: -f2; }
checksums_of() { (cd "$work/$1" && find . -type f ! -name LOCK -exec cksum {} + | sort); }

replace() {  # BIN SIGNAL NAME
  stop "$2" "$3"
  start "$1" "$3"
  await "$3" is_back "$3"
  await_health "$new"
  sleep 1  # For calls in this mix of versions.
}
# Right after a kill, the cluster still seems healthy. So each start must have its line in the log.
declare -A starts=([n1]=1 [n2]=1 [n3]=1)
is_back() { (($(grep -c ' ready ' "$work/$1.log") > starts[$1])) && ((++starts[$1])); }

say "three old nodes, with data of all modules, and clients of both versions"
use_nodes 3
for name in n1 n2 n3; do start "$old" $name; done
for name in n1 n2 n3; do await $name grep -q ' ready ' "$work/$name.log"; done
await_health "$old"
old_level=$(number_in_status format_level)
fill "$old" first
touch "$work/calling"
for version in old new; do
  keeper "${!version}" load $version "$work/calling" >"$work/$version.answered" 2>"$work/$version-client.log" &
  pids[$version]=$!
done

say "upgrade"
replace "$new" TERM n1
new_level=$(number_in_status known_format_level)
replace "$new" KILL n2
replace "$old" KILL n3
replace "$new" KILL n1
if ((new_level > old_level)); then
  refused "upgrade n3" "$new/troupe" raise-level --yes
fi
replace "$new" TERM n3
show_versions "$new"
fill "$new" second

say "back to the old version, which must read all that the new one has written"
replace "$old" KILL n2
replace "$old" TERM n3
replace "$old" KILL n1
check "$old" second

say "upgrade again, and back up"
replace "$new" KILL n3
replace "$new" TERM n1
replace "$new" KILL n2
"$new/troupe" backup "$work/before" &>"$work/backup.log"

if ((new_level > old_level)); then
  say "raise the level, while n3 is down"
  stop KILL n3
  "$new/troupe" raise-level --yes
  refused "the cluster has format level $new_level" node "$old" n3
  start "$new" n3
  await n3 is_back n3
  await_health "$new"
  fill "$new" third
  replace "$new" KILL n1
  replace "$new" TERM n2
  show_versions "$old"

  say "the old program is refused, and leaves the directory as it is"
  stop KILL n1
  checksums=$(checksums_of n1)
  refused "the data directory is too new" node "$old" n1
  diff <(echo "$checksums") <(checksums_of n1)
  start "$new" n1
  await n1 is_back n1
  await_health "$new"
  refused "the cluster has format level $new_level" "$old/troupe" backup "$work/after"
  "$new/troupe" backup "$work/after" &>"$work/backup.log"
fi

say "kill all nodes, and look for the effects of each answered call"
rm "$work/calling"
for version in old new; do
  wait "${pids[$version]}"
  unset "pids[$version]"
  echo "the $version client has made $(($(paste -sd+ "$work/$version.answered"))) calls;" \
    "$(tail -n 1 "$work/$version-client.log")"
done
for name in n1 n2 n3; do stop KILL $name; done
for name in n1 n2 n3; do start "$new" $name; done
await_health "$new"
for version in old new; do keeper "$old" audit $version | diff "$work/$version.answered" -; done
check "$old" first
((new_level == old_level)) || check "$old" third

say "the way back: a new cluster of the old version, and the backup from before"
for name in n1 n2 n3; do stop KILL $name; rm -r "${work:?}/$name"; done
for name in n1 n2 n3; do start "$old" $name; done
await_health "$old"
if ((new_level > old_level)); then
  refused "has format level $new_level, but this program" "$old/troupe" restore "$work/after"
  refused "but the cluster only $old_level" "$new/troupe" restore "$work/after"
fi
"$old/troupe" restore "$work/before" &>"$work/restore.log"
((old_level == 1)) || "$old/troupe" release --as-service >>"$work/restore.log"
check "$old" first
for version in old new; do keeper "$old" audit $version >/dev/null; done
say "no call has failed, and none was lost"
