#!/usr/bin/env bash
# record_cluster.sh BIN ARCHIVE: stores the data directories of three nodes that were killed amid
# open work, a backup from just before, and the idempotency keys that the provider has seen.
# record.sh runs this, and released_cluster_test.sh says how each piece of work must end.
set -euo pipefail
bin=$(readlink -f "$1") archive=$2
[[ ! -e $archive ]] || { echo "$archive exists, and must not be recorded again" >&2; exit 1; }
# shellcheck source-path=SCRIPTDIR
source "$(dirname "${BASH_SOURCE[0]}")/teller.sh"

tell() { send clerk assign "{\"job\": \"$1\", \"purse\": \"Purse/$2\", \"cents\": $3}"; }  # JOB KEY CENTS
begin() { send "$2" "$1" "{\"id\": \"1\", \"cents\": $3}"; }  # WORKFLOW KEY CENTS
decide() { send "$1" decide "{\"id\": \"1\", \"approved\": $2}"; }
await_credit() { await_shown "{\"cents\":$2}" http "$actors/Purse/$1.to/balance"; }  # KEY CENTS
await_signal() { await_shown "Purse/$1 1 Purse.order running waits for signal" troupe actors workflows; }
# A read waits for the lock.
is_locked() { ! http --max-time 1 "$actors/Purse/$1/balance" &>/dev/null; }

start_provider
start_nodes
for key in undecided decided trade.payer busy keyed paused-{accepted,corrected} \
  stuck-{compensated,corrected} saga undoing parent parent.child invoice charge remind collect; do
  send "$key" add '{"cents": 100, "memo": {}}'
done

# The correct build begins the work whose replay by the faulty one differs.
tell pay paused-accepted 6
tell pay paused-corrected 7
begin order stuck-compensated 8
begin order stuck-corrected 9
await_credit paused-accepted 6
await_credit paused-corrected 7
await_signal stuck-compensated
await_signal stuck-corrected
kill_nodes
start_nodes --faulty

begin order saga 10
begin order undoing 11
begin delegate parent 12
begin invoice invoice 13
tell charge charge 14
send remind remind '{"cents": 15}'
tell collect collect 16
await_signal undoing
decide undoing false
pay_with_key &>"$work/keyed.log" &
pids[keyed]=$!
await_credit keyed 5
tell pay busy 4
await_credit busy 4

# The locks last 45 s from here on.
locked_at=$SECONDS
tell trade trade 3
"$bin/$program" undecided "$TROUPE_NODES" &>"$work/undecided.log" &
pids[undecided]=$!
await "the client's locks" grep -q locked "$work/undecided.log"
await "the lock of the method's transaction" is_locked trade.payer
# These signals wake the workflows for a replay. They come late, because the pause before the next
# replay doubles with each failure, and the test must wait for it.
decide stuck-compensated true
decide stuck-corrected true
await_open_work
troupe backup "$work/backups" &>"$work/backup.log"

"$bin/$program" decided "$TROUPE_NODES" "${pids[n3]}" &>"$work/decided.log"
[[ ! -s $work/keyed.log ]] || { echo "the call with a key was answered" >&2; false; }
kill_nodes
((SECONDS - locked_at < 40)) || { echo "too slow: the locks may have ended" >&2; false; }

cut -d' ' -f1,2 "$work/provider/requests" | grep -v '^/remind/' | sort -u >"$work/keys"
pack "$archive" n1 n2 n3 backups keys
