# shellcheck shell=bash source-path=SCRIPTDIR
# Sourced by the scripts that record and check a cluster of troupe-test-teller, from the folder $bin.
source "$(dirname "${BASH_SOURCE[0]}")/cluster.sh"
: "${bin:?}"
program=troupe-test-teller
use_nodes 3

start_provider() {  # It is down at first.
  mkdir -p "$work/provider"
  touch "$work/provider/down" "$work/provider/requests"
  python3 "$here/provider.py" "$work/provider" &>"$work/provider.log" &
  pids[provider]=$!
  await "the provider" test -s "$work/provider/port"
  PROVIDER_PORT=$(<"$work/provider/port")
  export PROVIDER_PORT
}

start_nodes() {  # [FLAG...]
  start "$bin" n1 --provider "$work/provider" --roles default "$@"
  start "$bin" n2 --provider "$work/provider" --roles default "$@"
  start "$bin" n3 --provider "$work/provider" --roles default,vault "$@"
  for name in n1 n2 n3; do await "the start of $name" is_ready $name; done
}
is_ready() { http --fail "http://$(address_of "$1")/ready" &>/dev/null; }

kill_nodes() {  # All at once, so that none reacts to the end of another.
  kill -KILL "${pids[n1]}" "${pids[n2]}" "${pids[n3]}"
  for name in n1 n2 n3; do
    wait "${pids[$name]}" || true
    unset "pids[$name]"
  done
} 2>/dev/null

troupe() { "$bin/troupe" "$@"; }
http() { curl --silent --show-error --noproxy '*' "$@"; }
actors=http://$(address_of n1)/actors

call() {  # KEY METHOD JSON [FLAG of curl...]
  http --fail-with-body -H 'Content-Type: application/json' -d "$3" "${@:4}" "$actors/Purse/$1/$2"
}
send() { call "$@" >>"$work/calls.log"; }
pay_with_key() { call keyed pay '{"cents": 5}' -H 'Idempotency-Key: payment-1'; }

shows() { [[ $("${@:2}" 2>&1) == *"$1"* ]]; }  # TEXT COMMAND...
await_shown() { await "'$1' from '${*:2}'" shows "$@"; }

# The requests that are retried while the provider is down. Only the reminder's has no key to keep.
retried=(/charge/charge /invoice/invoice /offload/invoice /refund/undoing /remind/remind)
was_retried() { (($(grep -c "^$1 .* 503$" "$work/provider/requests") >= 2)); }

# Waits until all open work is shown or retried, on nodes with --faulty.
await_open_work() {
  for key in paused-accepted paused-corrected; do
    await_shown "with other arguments" troupe runs "Purse/$key"
  done
  for key in stuck-compensated stuck-corrected; do
    await_shown "Purse/$key 1 Purse.order stuck" troupe actors workflows --status stuck
  done
  await_shown 'Purse/saga 1 Purse.order running waits for signal' troupe actors workflows
  await_shown 'Purse/parent.child 1 Purse.order running waits for signal' troupe actors workflows
  await_shown 'Purse/parent 1 Purse.delegate running waits for call' troupe actors workflows
  await_shown "the gate is closed" troupe dead-letters show Purse/collect
  await_shown "Purse.pay on Purse/keyed" troupe runs Purse/keyed
  await_shown "Purse.trade on Purse/trade" troupe runs Purse/trade
  for path in "${retried[@]}"; do await "retries of $path" was_retried "$path"; done
}
