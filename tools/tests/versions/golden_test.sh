#!/usr/bin/env bash
# golden_test.sh TROUPE SAVINGS HELLO: checks that this version refuses by name what was written in
# the formats before it: a data directory, a backup, and the bytes of a client that calls
# Greeter/world. From the first release on, it is to check that the files of releases are understood.
set -euo pipefail

command=$1 savings=$2 hello=$3
here=$(dirname "$(readlink -f "$0")")
source "$(dirname "${BASH_SOURCE[0]}")/../../../tests/work_directory.sh"
port=$((12000 + $$ % 1000 * 2))
pids=()
trap 'tail -n 20 "$work"/*.log >&2' ERR

# refused TEXT COMMAND...: the command fails, and says TEXT.
refused() {
  if timeout 20 "${@:2}" >"$work/refused.log" 2>&1 || ! grep -qF "$1" "$work/refused.log"; then
    echo "expected that $2 fails with: $1" >&2
    return 1
  fi
}

# ---- The data directory

mkdir "$work/untouched"
for place in "$work" "$work/untouched"; do (cd "$place" && cmake -E tar xf "$here/data-0.1.0.tar.xz"); done
node=("$savings" --name n1 --listen "127.0.0.1:$((port + 1))" --data-dir "$work/n1")
refused 'is of the format "TROUPER1", but this program knows only' "${node[@]}"
diff -r --exclude LOCK "$work/n1" "$work/untouched/n1"
# The record store names its format, too.
find "$work/n1" -maxdepth 1 -type f -delete
refused 'troupe records 1' "${node[@]}"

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
  while (sysread $node, my $part, 65536) { $got .= $part; }
  $got =~ /speaks protocol version .* speaks 1;/ && $got !~ /Hello, reader!/ or die "got: $got";
' "$here/call-0.1.0.bin" "$port" 6dbbe190d814abe676abcec166e713a6 "$cluster" || {
  echo "the client of an older format was not refused by name" >&2
  exit 1
}

# ---- The backup

refused "is a backup of format" \
  "$command" restore "$here/backup-0.1.0" --nodes "127.0.0.1:$port"
echo "a data directory, a call and a backup of older formats are refused by name"
