#!/usr/bin/env bash
# few_files_test.sh TROUPE HELLO: a node that may open few files does not start, or keeps enough of
# them for itself, however many clients and unauthenticated peers connect.
set -euo pipefail

command=$1 program=$2
source "$(dirname "${BASH_SOURCE[0]}")/../../tests/work_directory.sh"
port=$((27000 + $$ % 2000 * 2))
pids=()
trap 'tail -n 20 "$work"/*.log >&2' ERR
# await COMMAND...: waits until the command succeeds.
await() {
  for _ in {1..200}; do ! "$@" || return 0; sleep 0.1; done
  echo "waited in vain for: $*" >&2
  return 1
}
node=("$program" --name n1 --listen "127.0.0.1:$port" --workers 1 --data-dir "$work/n1")

(ulimit -n 64; exec timeout 10 "${node[@]}") >"$work/few.log" 2>&1 || true
grep -q "this process may open only 64 files, but a node with" "$work/few.log"

(ulimit -n 700; exec "${node[@]}") >"$work/n1.log" 2>&1 &
pids+=($!)
await grep -qs ' ready ' "$work/n1.log"

# Two addresses each open 450 connections. Most of them speak HTTP, the others say nothing.
for from in 127.0.0.1 127.0.0.2; do
  perl -MSocket -e '
    my ($port, $from, $done) = @ARGV;
    $SIG{PIPE} = "IGNORE";
    my @open;
    for my $i (1 .. 450) {
      socket my $node, PF_INET, SOCK_STREAM, 0 or die $!;
      bind $node, sockaddr_in(0, inet_aton($from)) or die $!;
      connect $node, sockaddr_in($port, INADDR_LOOPBACK) or die $!;
      push @open, $node;
      next if $i % 4 == 0;
      syswrite $node, "GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n";
      sysread $node, my $answer, 4096;
      print "$answer\n";
    }
    close STDOUT;
    open my $file, ">", $done;
    sleep 60;
  ' "$port" "$from" "$work/$from.done" >"$work/$from" &
  pids+=($!)
  await test -e "$work/$from.done"
done
grep -q "has no file descriptors left for more clients" "$work/127.0.0.1"
await grep -q "this node is short of file descriptors, and refuses new clients" "$work/n1.log"
open=("/proc/${pids[0]}/fd"/*)
((${#open[@]} < 450)) || { echo "the node has ${#open[@]} of 700 files open" >&2; exit 1; }

# Another node can still join, and the status names the trouble.
"$program" --name n2 --listen "127.0.0.1:$((port + 1))" --workers 1 --join "127.0.0.1:$port" \
  --expect 1 --data-dir "$work/n2" >"$work/n2.log" 2>&1 &
pids+=($!)
await grep -qs ' ready ' "$work/n2.log"
"$command" status --nodes "127.0.0.1:$((port + 1))" >"$work/status.log" 2>&1 || true
grep -q "file descriptors" "$work/status.log"
