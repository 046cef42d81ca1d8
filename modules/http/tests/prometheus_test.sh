#!/bin/bash
# A real Prometheus, with the shipped settings and rules, watches three nodes with the default
# certificates while they wait to join, keep being killed, and die. It also watches their archiver.
#
#   prometheus_test.sh NODE_PROGRAM TROUPE REPOSITORY
set -euo pipefail
node=$1 troupe=$2 rules=$3/deploy/prometheus
folder=$(mktemp -d)
trap 'kill -9 $(jobs -p) 2>/dev/null || true; rm -rf "$folder"' EXIT

ports=(21011 21012 21013) server=21014
"$troupe" certs "$folder" >/dev/null
# The certificates name 127.0.0.1, but none of the addresses that real nodes have.
host=127.0.36.20
join=$(printf "$host:%s," "${ports[@]}")
start() {
  "$node" --name "n$1" --listen "$host:${ports[$1]}" --join "${join%,}" --expect 3 \
    --certs "$folder/node" --data-dir "$folder/d$1" --log-level error 2>>"$folder/n$1.log" &
  pids[$1]=$!
}
end() {
  kill "-$1" "${pids[$2]}"
  wait "${pids[$2]}" 2>/dev/null || true
}

promtool check rules "$rules/alerts.yml" >"$folder/check" || { cat "$folder/check"; exit 1; }
cp "$rules/alerts.yml" "$folder"
# The delays of the alerts are tested in promtool's own time.
cat >"$folder/tests.yml" <<'END'
rule_files: [alerts.yml]
evaluation_interval: 5m
tests:
  # Node b has no replicas, and so knows of no backup.
  - interval: 5m
    input_series:
      - {series: 'troupe_last_backup_timestamp_seconds{cluster="shop", instance="a"}', values: 60+0x400}
      - {series: 'troupe_last_backup_timestamp_seconds{cluster="shop", instance="b"}', values: 0+0x400}
      - {series: 'troupe_last_backup_timestamp_seconds{cluster="new", instance="c"}', values: 0+0x400}
    promql_expr_test:
      - {eval_time: 29h, expr: 'ALERTS{alertstate="firing", alertname!="TroupeNoTargets"}', exp_samples: []}
      - eval_time: 31h
        expr: count by(alertname, cluster) (ALERTS{alertstate="firing", alertname!="TroupeNoTargets"})
        exp_samples:
          - {labels: '{alertname="TroupeBackupOld", cluster="shop"}', value: 1}
          - {labels: '{alertname="TroupeBackupMissing", cluster="new"}', value: 1}
  # One workflow that fails is enough, but no number of those that end as they have declared.
  - interval: 5m
    input_series:
      - {series: 'troupe_workflows_ended_total{type="A", outcome="failed"}', values: 0 0 1+0x9}
      - {series: 'troupe_workflows_ended_total{type="B", outcome="declared_error"}', values: 0+9x11}
      - {series: 'troupe_workflow_compensations_failed_total{type="C"}', values: 0 0 1+0x9}
    promql_expr_test:
      - eval_time: 10m
        expr: count by(alertname, type) (ALERTS{alertstate="firing", alertname!="TroupeNoTargets"})
        exp_samples:
          - {labels: '{alertname="TroupeWorkflowsFail", type="A"}', value: 1}
          - {labels: '{alertname="TroupeCompensationsFail", type="C"}', value: 1}
      - {eval_time: 40m, expr: 'ALERTS{alertstate="firing", alertname!="TroupeNoTargets"}', exp_samples: []}
  # Refusals matter only if they are a large part of the requests.
  - interval: 1m
    input_series:
      - {series: 'troupe_public_requests_total{cluster="shop"}', values: 0+6000x30}
      - {series: 'troupe_public_refused_total{cluster="shop", reason="origin"}', values: 0+900x30}
      - {series: 'troupe_public_refused_total{cluster="shop", reason="no-token"}', values: 0+300x30}
      - {series: 'troupe_public_refused_total{cluster="shop", reason="evicted"}', values: 0+1x30}
    promql_expr_test:
      - eval_time: 25m
        expr: count by(alertname, reason) (ALERTS{alertstate="firing", alertname!="TroupeNoTargets"})
        exp_samples:
          - {labels: '{alertname="TroupePublicPortRefuses", reason="origin"}', value: 1}
          - {labels: '{alertname="TroupePublicPortFull"}', value: 1}
  # The targets of "gone" vanish, those of "renamed" fail under another job, and those of "locked"
  # have never answered. Other jobs do not count.
  - interval: 1m
    input_series:
      - {series: 'up{job="troupe", cluster="gone", instance="a"}', values: 1+0x10 stale}
      - {series: 'troupe_cluster_map_version{job="troupe", cluster="gone", instance="a"}', values: 1+0x10 stale}
      - {series: 'up{job="shop", cluster="renamed", instance="b"}', values: 1+0x10 0+0x30}
      - {series: 'troupe_build_info{job="shop", cluster="renamed", instance="b"}', values: 1+0x10 stale}
      - {series: 'troupe_cluster_map_version{job="shop", cluster="renamed", instance="b"}', values: 1+0x10 stale}
      - {series: 'up{job="troupe", cluster="locked", instance="c"}', values: 0+0x40}
      - {series: 'up{job="node", cluster="other", instance="d"}', values: 0+0x40}
      - {series: 'process_start_time_seconds{job="node", cluster="other", instance="d"}', values: 0+1x40}
    promql_expr_test:
      - eval_time: 30m
        expr: count by(alertname, cluster) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="TroupeClusterDown", cluster="gone"}', value: 1}
          - {labels: '{alertname="TroupeClusterDown", cluster="renamed"}', value: 1}
          - {labels: '{alertname="TroupeClusterDown", cluster="locked"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'up{job="node"}', values: 1+0x20}
    promql_expr_test:
      - eval_time: 15m
        expr: count by(alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="TroupeNoTargets"}', value: 1}]
  # A disk of 4 GB is nearly full with 0.7 GB of room, and one of 1,000 GB with 90 GB.
  - interval: 1m
    input_series:
      - {series: 'troupe_disk_size_bytes{instance="small"}', values: 4e9+0x20}
      - {series: 'troupe_disk_room_bytes{instance="small"}', values: 1e9+0x5 7e8+0x15}
      - {series: 'troupe_disk_size_bytes{instance="large"}', values: 1e12+0x20}
      - {series: 'troupe_disk_room_bytes{instance="large"}', values: 15e10+0x5 9e10+0x15}
    promql_expr_test:
      - {eval_time: 5m, expr: 'ALERTS{alertname="TroupeDiskNearlyFull"}', exp_samples: []}
      - eval_time: 10m
        expr: count(ALERTS{alertname="TroupeDiskNearlyFull", alertstate="firing"})
        exp_samples: [{labels: '{}', value: 2}]
  # Only "well" has recent points: its archiver has come back at another address. "plain" has no
  # archiver. The last point of "stuck" gets old, the archiver of "dead" has never answered, that of
  # "empty" has stored nothing, and that of "gone" vanishes. Only the copy of "copied" is behind.
  - interval: 1m
    input_series:
      - {series: 'troupe_newest_point_timestamp_seconds{job="troupe-archive", cluster="well", instance="a"}', values: 0+60x10 stale}
      - {series: 'troupe_newest_point_timestamp_seconds{job="troupe-archive", cluster="well", instance="b"}', values: _x12 720+60x30}
      - {series: 'up{job="troupe-archive", cluster="well", instance="b"}', values: _x12 1+0x30}
      - {series: 'up{job="troupe", cluster="plain", instance="c"}', values: 1+0x40}
      - {series: 'troupe_newest_point_timestamp_seconds{job="troupe-archive", cluster="stuck", instance="d"}', values: 0+60x10 600+0x30}
      - {series: 'up{job="troupe-archive", cluster="dead", instance="e"}', values: 0+0x40}
      - {series: 'troupe_newest_point_timestamp_seconds{job="troupe-archive", cluster="empty", instance="f"}', values: 0+0x40}
      - {series: 'troupe_newest_point_timestamp_seconds{job="other", cluster="gone", instance="g"}', values: 0+60x10 stale}
      - {series: 'troupe_newest_point_timestamp_seconds{job="troupe-archive", cluster="copied", instance="h"}', values: 0+60x40}
      - {series: 'troupe_newest_point_timestamp_seconds{job="troupe-postgres", cluster="copied", instance="i"}', values: 0+60x10 600+0x30}
    promql_expr_test:
      - eval_time: 30m
        expr: count by(cluster, job) (ALERTS{alertname="TroupeArchiveBehind", alertstate="firing"})
        exp_samples:
          - {labels: '{cluster="stuck", job="troupe-archive"}', value: 1}
          - {labels: '{cluster="dead", job="troupe-archive"}', value: 1}
          - {labels: '{cluster="empty", job="troupe-archive"}', value: 1}
          - {labels: '{cluster="gone", job="other"}', value: 1}
          - {labels: '{cluster="copied", job="troupe-postgres"}', value: 1}
END
promtool test rules "$folder/tests.yml"

# Only the addresses and the times differ from the shipped files.
sed -E 's/for: [0-9]+[sm]$/for: 1s/' "$rules/alerts.yml" >"$folder/alerts.yml"
sed -e "s/\"10.0.0.1:7100\".*\]/$(printf "\"$host:%s\", " "${ports[@]}")]/" -e 's/15s/500ms/' \
  -e 's/# \(scheme\|tls_config\):/\1:/' -e '/# - job_name/,$ s/# //' -e "s/10.0.0.4:9465/$host:21017/" \
  "$rules/prometheus.yml" >"$folder/prometheus.yml"
promtool check config "$folder/prometheus.yml" >/dev/null
prometheus --config.file="$folder/prometheus.yml" --storage.tsdb.path="$folder/data" \
  --web.listen-address="$host:$server" >"$folder/prometheus.log" 2>&1 &

# await TEXT COMMAND...: waits until the output of a command contains a text.
await() {
  local answer
  for _ in $(seq 300); do
    answer=$("${@:2}" 2>&1 || echo "exit code $?")
    [[ $answer == *"$1"* ]] && return
    sleep 0.2
  done
  echo "no \"$1\" in the answer to ${*:2}: $answer"
  tail -n 5 "$folder"/*.log
  return 1
}
query() { curl -sG "$host:$server/api/v1/query" --data-urlencode "query=$1"; }
fires() { await '"cluster":"troupe"' query "ALERTS{alertname=\"$1\",alertstate=\"firing\"}"; }
is_quiet() { await '"result":[]' query "ALERTS{alertname=~\"$1\"}"; }
page() {
  curl -s --cacert "$folder/client/ca.crt" --cert "$folder/client/tls.crt" --key "$folder/client/tls.key" \
    --connect-to "::$host:${ports[$1]}" "https://troupe-node/$2"
}
status() { "$troupe" status --nodes "${join%,}" --certs "$folder/client"; }

# A node has metrics before it joins, but not for everybody.
start 0
fires TroupeNodeNotJoined
fires TroupeClusterDown
page 0 metrics | promtool check metrics
await 'no write is served' status
await 'no write is served' page 0 ''
await 403 curl -sk -o /dev/null -w '%{http_code}' "https://$host:${ports[0]}/metrics"

# Without certificates, they are kept from web pages as those of a member are.
"$node" --listen "$host:21015" --join "$host:21016" --log-level error 2>"$folder/plain.log" &
await 'troupe_node_joined 0' curl -s "$host:21015/metrics"
await 503 curl -s -o /dev/null -w '%{http_code}' -H 'Host: shop.example' "$host:21015/metrics"
kill "$!"

start 1
start 2
await '"9"' query 'sum(troupe_cluster_nodes{state="up"})'
page 0 metrics | promtool check metrics
is_quiet 'Troupe(Cluster|Node|Scrape|NoTargets).*'

fires TroupeArchiveBehind
"$troupe" archive "$folder/archive" --metrics "$host:21017" --nodes "${join%,}" --certs "$folder/client" \
  --with-memory-only >"$folder/archiver.log" 2>&1 &
is_quiet TroupeArchiveBehind
curl -s "$host:21017/metrics" | promtool check metrics
kill "$!"
fires TroupeArchiveBehind

# An orderly end is no kill.
kills=0
for signal in TERM KILL KILL KILL; do
  end "$signal" 2
  start 2
  [[ $signal == TERM ]] || kills=$((kills + 1))
  await "\"$kills\"]" query "troupe_recent_kills{instance=\"$host:${ports[2]}\"}"
  await '"healthy":true' "$troupe" status --json --nodes "${join%,}" --certs "$folder/client"
done
fires TroupeNodesKilled
fires TroupeNodeRestarts
await 'n2 was killed 3 times in the last hour' status

end KILL 2
fires TroupeNodeDown
fires TroupeScrapeFails
is_quiet TroupeClusterDown

end KILL 1
fires TroupeNoMajority
await 'No write is served. n1 and n2 do not answer' status
await 'exit code 3' status
await 'No write is served. n1 and n2 do not answer' page 0 cluster

# They need a majority to join, and their votes are gone.
rm -r "$folder/d1" "$folder/d2"
start 1
start 2
await 'No write is served. n1 and n2 run, but have not joined' status

for i in 0 1 2; do end KILL "$i"; done
fires TroupeClusterDown
