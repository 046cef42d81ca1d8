#!/usr/bin/env bash
# scenes.sh IMAGE MANIFESTS TROUPE [SCENE...]: starts a cluster on a real Kubernetes (lab.sh), and plays
# the scenes while ledger.py checks calls. IMAGE is an archive of the image troupe-hello, MANIFESTS a
# folder like deploy/kubernetes, and TROUPE the command. `./dev kubernetes` runs this script.
set -Eeuo pipefail

here=$(dirname "$(readlink -f "$0")")
image=$(readlink -f "$1") manifests=$(readlink -f "$2") troupe=$(readlink -f "$3")
shift 3
scenes=(kill grow update typo shrink careless delete lose forward backup archive)
for scene; do
  [[ " ${scenes[*]} " == *" $scene "* ]] || { echo "no scene \"$scene\"; there are: ${scenes[*]}" >&2; exit 2; }
done
[[ -n ${KUBE_LAB:-} ]] || exec "$here/lab.sh" "$here/scenes.sh" "$image" "$manifests" "$troupe" "$@"

nodes=(--selector app.kubernetes.io/component=node)
replicas=3
exec 3>&1  # For results. What else a scene prints is dropped.

fail() {
  trap - ERR
  set +e
  kubectl get events --field-selector type=Warning | tail
  kubectl logs "${nodes[@]}" --prefix --tail 20
  kubectl get pods --output wide
  kubectl exec troupe-0 -- troupe status
  echo "FAILED: $scene: $*"
  exit 1
} >&2
trap '((BASH_SUBSHELL)) || fail "$BASH_COMMAND"' ERR

await() {
  local limit=$((SECONDS + 240))
  until "$@" 2>/dev/null; do
    ((SECONDS < limit)) || fail "waited in vain for: $*"
    sleep 2
  done
}
says_whole() { [[ $("$@" --json) == *"\"healthy\":true,\"nodes_up\":$replicas,"* ]]; }
await_whole() {
  kubectl wait statefulset/troupe --for "jsonpath={.status.readyReplicas}=$replicas" --timeout 4m
  await says_whole kubectl exec troupe-0 -- troupe status
}
kill_nodes() {
  kubectl get pods "$@" --no-headers --output 'custom-columns=:.status.containerStatuses[0].containerID' |
    sed 's#.*/##' | xargs -n 1 -P 0 ctr tasks kill --signal KILL
}
pod_ids() { kubectl get pods "${nodes[@]}" --no-headers --output custom-columns=:.metadata.uid; }
are_replaced() { [[ $(pod_ids | grep -cvF "$1") == "$replicas" ]]; }
are_there() { [[ $(pod_ids | wc -l) == "$replicas" ]]; }
cannot_pull() { [[ $(kubectl get pod "$1") == *ImagePullBackOff* ]]; }
status_says() { [[ $(kubectl exec troupe-0 -- troupe status) =~ $1 ]]; }
# Waits until each actor has answered a new call, and prints what the calls have met since last time.
report() {
  local calls
  if ! { [[ -n ${ledger[1]:-} ]] && echo >&"${ledger[1]}" && read -r -t 600 calls <&"${ledger[0]}"; }; then
    fail "the ledger has ended"
  fi
  echo "$scene: $1 after $SECONDS s; $calls" >&3
}
# This waits for new ids, because kubectl's own wait can hang if a pod's name comes back at once.
# Once the new pods run, calls may wait for one DNS cache of 30 s, but not for two in a row.
delete_pods() {
  local old running
  old=$(pod_ids)
  kubectl delete pods "${nodes[@]}" --wait=false "$@"
  await are_replaced "$old"
  kubectl wait pods "${nodes[@]}" --for 'jsonpath={.status.phase}=Running' --timeout 4m
  running=$SECONDS
  report "calls go on"
  ((SECONDS - running <= 50)) || fail "calls went on only $((SECONDS - running)) s after the pods had started"
}
scale() {
  replicas=$1
  kubectl scale statefulset/troupe --replicas "$replicas"
  await are_there
}
grow() {
  scale 5
  await_whole
}
# The pods ask for less processor time, so that all fit on two cores, and an update leaves them less
# time to recover.
apply() {
  kubectl kustomize "$1" | sed 's/cpu: .*/cpu: 100m/; s/minReadySeconds: .*/minReadySeconds: 5/' |
    kubectl apply --warnings-as-errors --filename -
}
start_cluster() {
  kubectl label namespace "$1" pod-security.kubernetes.io/enforce=restricted
  kubectl create secret generic troupe-certs --from-file=certs/node
  apply "$manifests"
  await_whole
}

# Does what the guide says.
scene_start() {
  xz --decompress --stdout --force "$image" | ctr images import -
  ctr images tag "$(ctr images list --quiet | grep troupe-hello:)" registry.example/troupe-hello:{1,2}
  "$troupe" certs certs
  start_cluster default
  kubectl exec troupe-0 -- troupe call Greeter/world greet --nodes troupe:7100
  # Other pods of the application, such as its clients, must not count as nodes.
  [[ $(kubectl get services troupe troupe-nodes --output wide | grep -c component=node) == 2 ]]
  # A client needs one label only.
  [[ $(kubectl get networkpolicy troupe --output 'jsonpath={.spec.ingress[1].from}') != *matchLabels* ]]
}

# A node crashes, and Kubernetes starts it again in its pod.
scene_kill() {
  kill_nodes troupe-1
  kubectl wait pod/troupe-1 --for 'jsonpath={.status.containerStatuses[0].restartCount}=1' --timeout 4m
}

scene_grow() { grow; }

# Each node must hand over and end by itself, before Kubernetes kills it.
scene_update() {
  kubectl get pods "${nodes[@]}" --watch >logs/ends \
    --output 'jsonpath={.metadata.name} {.status.containerStatuses[0].state.terminated.exitCode}{"\n"}' &
  await test -s logs/ends
  kubectl set image statefulset/troupe node=registry.example/troupe-hello:2
  kubectl rollout status statefulset/troupe --timeout 15m
  [[ $(sort -u logs/ends | grep -c ' 0$') == "$replicas" ]] || fail "the exit codes are: $(sort -u logs/ends)"
}

# An update names an image that does not exist. It must take down one node only, and the disruption
# budget must protect the others until the operator goes back.
scene_typo() {
  local last=troupe-$((replicas - 1)) others
  others=$(pod_ids | head -n -1)
  kubectl set image statefulset/troupe node=registry.example/troupe-helo:2
  await cannot_pull "$last"
  await status_says "^$last is stopped; all actors are served"
  evicts() {
    kubectl create --raw /api/v1/namespaces/default/pods/troupe-0/eviction --filename - 2>&1 \
      <<<'{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "troupe-0"}}'
  }
  [[ $(evicts) == *"disruption budget"* ]]
  report "$last is down"
  kubectl rollout undo statefulset/troupe
  kubectl rollout status statefulset/troupe --timeout 4m
  [[ $(pod_ids | head -n -1) == "$others" ]]
}

# The guide's recipe. But one volume stays, so that the next scene grows on an old one and a new one.
scene_shrink() {
  grow
  for node in troupe-4 troupe-3; do
    kubectl exec troupe-0 -- troupe remove-node "$node" --yes 2>logs/removal || fail "$(<logs/removal)"
    # Kubernetes would restart a node that fails this probe, and it would join again.
    kubectl exec "$node" -- /node --probe health
  done
  scale 3
  kubectl delete persistentvolumeclaim data-troupe-4
}

# An operator lowers `replicas` without removing the nodes first. That may stop the cluster, but must
# lose nothing. In the end, the operator removes the nodes afterwards.
scene_careless() {
  grow
  scale 3
  await status_says "^troupe-3 and troupe-4 are (stopped|down); all actors are served"
  report "3 of 5 nodes serve"
  scale 1
  await status_says "Too few of the voters"
  grow
  report "back from 1 node"
  scale 0
  grow
  report "back from no node"
  scale 3
  for node in troupe-4 troupe-3; do kubectl exec troupe-0 -- troupe remove-node "$node" --yes; done
}

# All nodes are told to end at once, so none can hand over. They come back at other addresses.
scene_delete() { delete_pods; }

# All pods vanish without a warning. Only their volumes stay.
scene_lose() {
  kill_nodes "${nodes[@]}"
  delete_pods --now
}

# An operator's laptop reaches the API server, and no pod.
scene_forward() {
  local laptop=(nsenter --net=/run/netns/laptop) access=(--nodes 127.0.0.1:7777 --certs certs/client) key
  ip netns add laptop
  ip link add laptop up type veth peer name eth0 netns laptop
  ip route add 10.90.0.2 dev laptop
  printf '%s\n' "link set lo up" "link set eth0 up" "address add 10.90.0.2 dev eth0" \
    "route add 10.88.0.1 dev eth0" | ip -n laptop -batch -
  "${laptop[@]}" kubectl port-forward service/troupe 7777:7100 >logs/forward &
  await grep -q Forwarding logs/forward
  "${laptop[@]}" "$troupe" status "${access[@]}" >logs/status || fail "$(<logs/status)"
  says_whole "${laptop[@]}" "$troupe" status "${access[@]}"
  for key in {1..20}; do  # Most of these actors are on other nodes.
    [[ $("${laptop[@]}" "$troupe" call "Greeter/laptop-$key" greet "${access[@]}") == *'"times":1}' ]]
  done
}

# The nightly job makes a backup, and a pipe carries one out and back in. The cluster is in use, so
# the job that restores must find the backup, and refuse.
scene_backup() {
  kubectl create secret generic troupe-backup-certs --from-file=certs/client
  kubectl apply --warnings-as-errors --kustomize "$manifests/backup"
  for job in full changes; do
    kubectl create job "$job" --from cronjob/troupe-backup
    kubectl wait "job/$job" --for condition=Complete --timeout 4m
    [[ $(kubectl logs "job/$job") == *"-$job.backup is whole"* ]]
  done
  kubectl create job restore --from cronjob/troupe-restore
  refuses() { [[ $(kubectl logs job/restore) == *"this cluster is in use"* ]]; }
  await refuses
  kubectl delete job restore
  kubectl exec troupe-0 -- troupe backup - >piped.backup 2>logs/piped
  kubectl exec --stdin troupe-0 -- troupe backup --verify - --temp-dir /data <piped.backup 2>logs/piped
}

start_archiver() {
  kubectl create secret generic troupe-archive-certs --from-file=certs/client
  kubectl create secret generic troupe-rclone --from-file=rclone.conf
  apply "$manifests/archive"
}
archiver_says() { [[ $(kubectl logs deployment/troupe-archive) == *"$1"* ]]; }
has_point_after() {
  curl --silent --max-time 5 troupe-archive:9465/metrics |
    awk -v time="$1" '$1 == "troupe_newest_point_timestamp_seconds" && $2 > time { found = 1 } END { exit !found }'
}
greet() { kubectl exec troupe-0 -- troupe call Greeter/archived greet; }

# The archiver writes to a server through rclone, and loses its pod and its volume. Then a new cluster
# in another namespace follows the runbook for the day when all disks are gone.
scene_archive() {
  local before replicas=$replicas place=rclone:store:archives/hello/1
  mkdir -p store/archives/hello/{1,2}
  rclone serve webdav store --config '' --addr 10.88.0.1:8080 &>logs/store &
  printf '[store]\ntype = webdav\nurl = http://10.88.0.1:8080\n' >rclone.conf
  start_archiver
  await archiver_says "stored the point"
  greet
  kubectl delete deployment/troupe-archive persistentvolumeclaim/troupe-archive
  greet
  apply "$manifests/archive"
  await has_point_after "$EPOCHREALTIME"
  before=$(date --utc +%FT%T.%3NZ)
  greet
  await has_point_after "$EPOCHREALTIME"
  [[ $(kubectl exec deployment/troupe-archive -- troupe archive --list "$place") == *points* ]]
  kubectl delete --kustomize "$manifests/archive"
  report "the archive has outlived its archiver"

  replicas=3
  kubectl create namespace restored
  kubectl config set-context --current --namespace restored
  start_cluster restored
  start_archiver
  await archiver_says "has the archive of another cluster"
  kubectl set env cronjob/troupe-archive-restore "AT=$before"
  kubectl create job restore --from cronjob/troupe-archive-restore
  kubectl wait job/restore --for condition=Complete --timeout 4m || fail "$(kubectl logs job/restore)"
  kubectl exec troupe-0 -- troupe release --as-service
  [[ $(greet) == *'"times":3}' ]]
  cp -r "$manifests/archive" next
  sed -i 's#hello/1#hello/2#' next/kustomization.yaml
  apply next
  await archiver_says "stored the point"
  kubectl config set-context --current --namespace default
  kubectl delete namespace restored --wait=false
}

for scene in start "${@:-${scenes[@]}}"; do
  SECONDS=0
  { "scene_$scene"; await_whole; } >/dev/null
  if [[ $scene == start ]]; then
    export PYTHONPATH=$here/../../../modules/clients/python/src
    coproc ledger { python3 -B "$here/ledger.py" https://troupe:7100 certs/client; }
  fi
  report "$replicas healthy nodes"
done
echo "all is well"
