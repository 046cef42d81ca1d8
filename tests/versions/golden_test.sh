#!/usr/bin/env bash
# golden_test.sh TROUPE SAVINGS HELLO: checks that this version understands what version 0.1.0 has
# written: the data directories of three nodes, and the bytes of a client that calls Greeter/world.
set -euo pipefail

command=$1 savings=$2 hello=$3
here=$(dirname "$(readlink -f "$0")")
source "$(dirname "${BASH_SOURCE[0]}")/../work_directory.sh"
port=$((12000 + $$ % 1000 * 2))
pids=()
trap 'tail -n 20 "$work"/*.log >&2' ERR

# ---- The data directories

(cd "$work" && cmake -E tar xf "$here/data-0.1.0.tar.xz")
seeds=127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2)),127.0.0.1:$((port + 3))
for i in 1 2 3; do
  "$savings" --name "n$i" --listen "127.0.0.1:$((port + i))" --join "$seeds" --expect 3 \
    --data-dir "$work/n$i" >"$work/n$i.log" 2>&1 &
  pids+=($!)
done
# The directories are copies, which the nodes notice. They need some seconds to agree on that.
for _ in {1..200}; do
  ! "$command" call Savings/1 balance --nodes "$seeds" >/dev/null 2>&1 || break
  sleep 0.1
done
for i in 1 2 3 4 5 6 7 8 9; do
  balance=$("$command" call "Savings/$i" balance --nodes "$seeds")
  expected="{\"balance\":$((i == 1 ? 99 : i * 100))}"
  [[ $balance == "$expected" ]] || { echo "expected $expected of Savings/$i, got $balance" >&2; exit 1; }
done

# ---- The bytes of a client

# The client names the cluster to which it speaks, so put the id of the new cluster there.
"$hello" --name n1 --listen "127.0.0.1:$port" >"$work/hello.log" 2>&1 &
pids+=($!)
until grep -q ' ready ' "$work/hello.log"; do sleep 0.1; done
cluster=$("$command" status --json --nodes "127.0.0.1:$port" | sed 's/^{"cluster":"\([0-9a-f]*\)".*/\1/')
timeout 10 perl -MSocket -e '
  my ($file, $port, $old, $new) = @ARGV;
  # An id is two numbers of 64 bits, the lower byte first.
  sub wire { join "", map { scalar reverse pack "H*", $_ } unpack "A16 A16", $_[0] }
  local $/; open my $in, "<:raw", $file or die; my $bytes = <$in>;
  my ($from, $to) = (wire($old), wire($new));
  $bytes =~ s/\Q$from\E/$to/g or die "the file has no cluster id";
  socket my $node, PF_INET, SOCK_STREAM, 0 or die;
  connect $node, sockaddr_in($port, INADDR_LOOPBACK) or die $!;
  syswrite $node, $bytes;
  my $got = "";
  while ($got !~ /Hello, reader!/) { sysread $node, my $part, 65536 or die "no greeting"; $got .= $part; }
' "$here/call-0.1.0.bin" "$port" 6dbbe190d814abe676abcec166e713a6 "$cluster" || {
  echo "the call of a client of version 0.1.0 was not answered" >&2
  exit 1
}
echo "data directories and a call of version 0.1.0 are understood"
