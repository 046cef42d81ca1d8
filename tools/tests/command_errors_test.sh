#!/usr/bin/env bash
# command_errors_test.sh TROUPE NODE: checks the errors and exit codes of `troupe` and of a node.
# The exit code is 2 for wrong arguments, and 1 if a node refuses the request (docs/errors.md).
set -euo pipefail

troupe=$1 program=$2
work=$(mktemp -d)
cd "$work"
node=
trap '[[ -z $node ]] || kill -9 "$node" 2>/dev/null; rm -rf "$work"' EXIT

fail() { echo "$*" >&2; exit 1; }
# refused CODE TEXT COMMAND...: expects that COMMAND ends with CODE and prints TEXT.
refused() {
  local code=$1 text=$2 said ended=0
  shift 2
  said=$("$@" 2>&1 </dev/null) || ended=$?
  [[ $said == *"$text"* && $ended == "$code" ]] ||
    fail "expected \"$text\" and $code of: $* got $ended and: $said"
}

refused 2 "no command \"stats\"; the nearest known is stat" "$troupe" stats
# Each command has a help with its own entries and flags, and no others.
for command in $("$troupe" help | grep -oP '^  \K[a-z-]+' | sort -u | grep -vx -e help -e run); do
  help=$("$troupe" "$command" --help) || fail "troupe $command --help has failed"
  [[ $(grep -oP '^  \K[a-z][a-z-]*' <<<"$help" | sort -u) == "$command" && $help == *"Exit codes"* ]] ||
    fail "the help of $command is: $help"
  [[ $help == "$("$troupe" help "$command")" ]] || fail "troupe help $command differs"
done
refused 0 "--hold-ms" "$troupe" backup DIR --help
refused 0 "--patience" "$troupe" help --all
[[ $("$troupe" status -h) != *--yes* ]] || fail "status lists a flag of another command"
TROUPE_NODES=a refused 1 "TROUPE_NODES: expected host:port,..., got \"a\"" "$troupe" status
refused 2 "unknown flag --node; the nearest known is --nodes" "$troupe" status --node a:1
refused 2 ": expected host:port, got \"a\"" "$troupe" status --nodes a
refused 2 "--nodes: expected host:port after it, got nothing" "$troupe" status --nodes
refused 2 "expected a flag, got \"now\"" "$troupe" status now
refused 2 "top: --json is a flag of \`troupe status\`" "$troupe" top --json
refused 2 "resume: expected one actor, got \"Greeter/b\"" "$troupe" resume Greeter/a Greeter/b
refused 2 "resume: expected TYPE/KEY, as" "$troupe" resume
refused 2 ": expected a shard's number or a flag, got" "$troupe" recover all
refused 2 "declare-lost: expected the numbers of the lost shards" "$troupe" declare-lost
refused 2 "remove-node: expected the name of a node" "$troupe" remove-node
refused 2 "remove-node: expected the name of one node, got" "$troupe" remove-node a b
refused 2 "recover --node recovers the whole cluster, not single shards: leave out the shard numbers" "$troupe" recover 1 --node a:1
refused 2 "; add --yes to confirm this" "$troupe" recover
cp "$troupe" troupe  # Beside this copy there is no script for `troupe new`.
refused 1 "; it is in the Debian package libtroupe-dev, and in every installed troupe" ./troupe new shop
refused 1 "no node answers at" "$troupe" recover --yes --nodes 127.0.0.1:1

# start EVENT FLAG...: starts a node at a free port, and waits until its log shows EVENT. Sets `at`
# to the flags with which `troupe` finds this node.
start() {
  local event=$1
  shift
  : >log  # Creates the file, because it may be read before the node writes.
  "$program" --name one --cluster errors --listen 127.0.0.1:0 "$@" 2>>log &
  node=$!
  for ((i = 0; i < 600; ++i)); do
    address=$(sed -n "s/.* $event .*address=\\([0-9.:]*\\).*/\\1/p" log)
    [[ -z $address ]] || break
    kill -0 "$node" || fail "the node ended: $(<log)"
    sleep 0.1
  done
  [[ -n $address ]] || fail "there is no \"$event\": $(<log)"
  at=(--cluster errors --nodes "$address")
}
stop() {
  kill -9 "$node"
  wait "$node" 2>/dev/null || true
  node=
}

start listening --join 127.0.0.1:1 --expect 2
refused 1 "this node has no cluster map: it is in no cluster yet" "$troupe" recover --yes "${at[@]}"
stop

mkdir data
start ready --data-dir data

refused 1 "no node hosts actors of type Nobody; hosted are: Greeter" "$troupe" resume Nobody/x "${at[@]}"
refused 1 "is not suspended" "$troupe" resume Greeter/x "${at[@]}"
# The variables of a node hold for the command, too, unless a flag says otherwise.
TROUPE_CLUSTER=errors refused 1 "is not suspended" "$troupe" resume Greeter/x --nodes "$address"
TROUPE_CLUSTER=other refused 1 "is not suspended" "$troupe" resume Greeter/x "${at[@]}"
TROUPE_NODES=$address refused 1 "is not suspended" "$troupe" resume Greeter/x --cluster errors
TROUPE_NODES=a refused 1 "is not suspended" "$troupe" resume Greeter/x "${at[@]}"
TROUPE_CERTS=nowhere refused 1 "nowhere/" "$troupe" status "${at[@]}"
refused 1 "no shard is LOST: there is nothing to recover" "$troupe" recover --yes "${at[@]}"
refused 1 "there is no shard 999" "$troupe" recover 999 --yes "${at[@]}"
refused 1 "is not LOST, it is served by a primary" "$troupe" recover 1 --yes "${at[@]}"
refused 1 "; only one without a primary can be declared lost" "$troupe" declare-lost 1 --yes "${at[@]}"
refused 1 "the cluster has no node named" "$troupe" remove-node two "${at[@]}"
refused 1 "--only: the cluster has no node named" "$troupe" rolling-restart --only two "${at[@]}"
refused 1 "each actor has only 1 of 3 replicas" "$troupe" rolling-restart "${at[@]}"
refused 1 "from node one: start one first" "$troupe" remove-node one "${at[@]}"
refused 2 "are erased; add --yes to confirm this" "$troupe" confirm-clock "${at[@]}" </dev/null
refused 1 "node one does not hold expiry" "$troupe" confirm-clock --yes "${at[@]}"
refused 1 "the cluster needs no recovery" "$troupe" recover --node "$address" --cluster errors --yes

refused 1 "; another program has this port: choose another with --listen" \
  "$program" --name two --listen "$address"
refused 1 "is in use by another process" "$program" --name one --listen 127.0.0.1:0 --data-dir data

stop
refused 1 "start it as one, or on an empty directory (setting data-dir)" \
  "$program" --name two --listen 127.0.0.1:0 --data-dir data

# Errors in a node's settings. Each error message ends with the source of the setting, such as a
# flag.
refused 1 "cannot read no.toml: No such file or directory (flag --config)" "$program" --config no.toml
head -c 1100000 /dev/zero | tr '\0' '#' >large.toml
refused 2 "config: expected at most 1048576 bytes in large.toml" "$program" --config large.toml
echo short >keys
refused 2 "bytes in base64, got 5 characters that are not such a key (setting gossip-key-file)" \
  "$program" --gossip-key-file keys
# What may pass after a boot ends a node with 1, after which its supervisor tries again.
: >empty
mkdir unmounted
refused 1 "(setting gossip-key-file)" "$program" --gossip-key-file empty
refused 1 "cannot read missing" "$program" --gossip-key-file missing
refused 1 "cannot read unmounted/ca.crt" "$program" --certs unmounted
"$troupe" certs boot >/dev/null
openssl x509 -in boot/node/ca.crt -signkey boot/authority/ca.key -days -1 -out expired.crt 2>/dev/null
mv expired.crt boot/node/ca.crt
refused 1 "has expired" "$program" --certs boot/node
: >boot/node/tls.key
refused 1 "tls.key is empty" "$program" --certs boot/node
refused 1 "create data directory no/such: No such file or directory (setting data-dir)" \
  "$program" --name one --data-dir no/such
refused 1 "listen on 192.0.2.1:7100: " "$program" --listen 192.0.2.1:7100 --insecure
rm data/map data/acceptor  # They would say whose directory this is.
printf damaged | dd of=data/identity bs=1 seek=40 conv=notrunc status=none
refused 1 ": the checksum does not match the contents" \
  "$program" --name one --listen 127.0.0.1:0 --data-dir data
echo short >data/identity
refused 1 "data/identity does not begin with the header of a record" \
  "$program" --name one --listen 127.0.0.1:0 --data-dir data
