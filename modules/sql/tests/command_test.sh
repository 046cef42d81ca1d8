#!/usr/bin/env bash
# command_test.sh TROUPE NODE: asks a running leaderboard and its backup in SQL, also at the prompt.
set -euo pipefail

command=$1 program=$2
source "$(dirname "${BASH_SOURCE[0]}")/../../../tests/work_directory.sh"
export TROUPE_NODES=127.0.0.1:$((29600 + $$ % 400)) TMPDIR=$work/tmp
mkdir "$TMPDIR"
trap 'echo "failed in line $LINENO" >&2; tail -n 20 "$work"/*.log >&2' ERR

until_true() { for _ in {1..600}; do "$@" && return; sleep 0.05; done; return 1; }
add() { "$command" call "Leaderboard/$1" add "{\"player\": \"$2\", \"points\": $3}" >/dev/null; }
prints() { "${@:2}" >"$work/printed.log" && diff "$work/printed.log" <(echo "$1"); }
fails_with() { ! "${@:2}" 2>"$work/said.log" && grep -qF -e "$1" "$work/said.log"; }

"$program" --name only --listen "$TROUPE_NODES" --data-dir "$work/data" >"$work/node.log" 2>&1 &
node=$!
pids=("$node")
until_true grep -qs ' ready ' "$work/node.log"
add north ann 5
add north '=1+1' 2
add south Zoë 30
sums='select key, sum(value) points from Leaderboard_scores group by 1'
prints $'key    points\n-----  ------\nnorth       7\nsouth      30' "$command" sql "$sums"
prints $'"entry"\n"\'=1+1"\n"Zoë"\n"ann"' \
  "$command" sql --csv 'select entry from Leaderboard_scores order by 1'
prints '{"n":2}' "$command" sql --json <<<'select count(*) n from Leaderboard'
prints '{"n":2}' "$command" sql --json $'-- All boards.\nselect count(*) n from Leaderboard'
"$command" sql --json 'with c(i) as (select 1 union all select i from c) select i from c' |
  prints '{"i":1}' head -n 1
fails_with '--at needs an archive' "$command" sql --at -1m 'select 1'
"$command" backup - 2>/dev/null |
  prints '{"n":2}' "$command" sql --json --from - 'select count(*) n from Leaderboard'
[[ -z $(ls -A "$TMPDIR") ]]

"$command" sql --db "$work/copy.db" <<<'create table own as select * from Leaderboard_scores'
[[ $(stat -c %a "$work/copy.db") == 600 ]]
fails_with 'copy.db exists' "$command" sql --db "$work/copy.db" </dev/null

# A backup shows its own moment, and needs no node.
"$command" backup "$work/backup" >"$work/backup.log" 2>&1
add south Zoë 100
prints '{"n":137}' "$command" sql --json 'select sum(value) n from Leaderboard_scores'
kill "$node"
wait "$node"
prints $'{"n":37}\n{"n":37}' "$command" sql --json --from "$work/backup" "
  select sum(value) n from Leaderboard_scores;
  attach '$work/copy.db' as saved;
  select sum(value) n from saved.own"

# The prompt goes on after an error, and after Ctrl-C has stopped an endless statement.
python3 - "$command" "$work/backup" <<'END'
import os, pty, select, sys

child, terminal = pty.fork()
if child == 0:
    os.execv(sys.argv[1], [sys.argv[1], "sql", "--json", "--from", sys.argv[2]])
seen = b""
for typed, expected in [
    (b"", b"sql> "),
    (b"select * from Board;\n", b"no such table"),
    (b"", b"sql> "),
    (b"select 1 n; with c(i) as (select 1 union all select i from c) select max(i) from c;\n", b'{"n":1}'),
    (b"\x03", b"interrupted"),
    (b"", b"sql> "),
    (b"select sum(value) n\n", b"...> "),
    (b"from Leaderboard_scores;\n", b'{"n":37}'),
    (b"", b"sql> "),
]:
    os.write(terminal, typed)
    while expected not in seen:
        if select.select([terminal], [], [], 1 if typed == b"\x03" else 60)[0]:
            seen += os.read(terminal, 4096)
        else:  # Ctrl-C may have come between the two statements.
            assert typed == b"\x03", (expected, seen)
            os.write(terminal, typed)
    seen = seen.partition(expected)[2]
os.write(terminal, b".quit\n")
sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
END

truncate -s -9 "$work"/backup/*.backup
fails_with 'damaged' "$command" sql --from "$work/backup" 'select * from Leaderboard'
