#!/bin/bash
# A real Prometheus reads the figures of three nodes, and raises an alert when one node is killed.
#
#   prometheus_test.sh NODE_PROGRAM REPOSITORY
set -euo pipefail
node=$1 rules=$2/deploy/prometheus
folder=$(mktemp -d)
trap 'kill -9 $(jobs -p) 2>/dev/null || true; rm -rf "$folder"' EXIT

ports=(21011 21012 21013) server=21014
join=$(printf '127.0.0.1:%s,' "${ports[@]}")
for i in 0 1 2; do
  "$node" --name "n$i" --listen "127.0.0.1:${ports[i]}" --join "${join%,}" --expect 3 \
    --log-level error 2>"$folder/n$i.log" &
  pids[i]=$!
done

promtool check rules "$rules/alerts.yml" >"$folder/check" || { cat "$folder/check"; exit 1; }
cp "$rules/alerts.yml" "$folder"
# The alerts for backups take more than a day, so they are tested in promtool's own time. Node b has
# no replicas, and so knows of no backup.
cat >"$folder/backups.yml" <<'END'
rule_files: [alerts.yml]
evaluation_interval: 5m
tests:
  - interval: 5m
    input_series:
      - {series: 'troupe_last_backup_timestamp_seconds{cluster="shop", instance="a"}', values: 60+0x400}
      - {series: 'troupe_last_backup_timestamp_seconds{cluster="shop", instance="b"}', values: 0+0x400}
      - {series: 'troupe_last_backup_timestamp_seconds{cluster="new", instance="c"}', values: 0+0x400}
    promql_expr_test:
      - {eval_time: 29h, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 31h
        expr: count by(alertname, cluster) (ALERTS{alertstate="firing"})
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
        expr: count by(alertname, type) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="TroupeWorkflowsFail", type="A"}', value: 1}
          - {labels: '{alertname="TroupeCompensationsFail", type="C"}', value: 1}
      - {eval_time: 40m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
  # Refusals matter only if they are a large part of the requests.
  - interval: 1m
    input_series:
      - {series: 'troupe_public_requests_total{cluster="shop"}', values: 0+6000x30}
      - {series: 'troupe_public_refused_total{cluster="shop", reason="origin"}', values: 0+900x30}
      - {series: 'troupe_public_refused_total{cluster="shop", reason="no-token"}', values: 0+300x30}
      - {series: 'troupe_public_refused_total{cluster="shop", reason="evicted"}', values: 0+1x30}
    promql_expr_test:
      - eval_time: 25m
        expr: count by(alertname, reason) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="TroupePublicPortRefuses", reason="origin"}', value: 1}
          - {labels: '{alertname="TroupePublicPortFull"}', value: 1}
END
promtool test rules "$folder/backups.yml"
sed -e "s/\"10.0.0.1:7100\".*\]/$(printf '"127.0.0.1:%s", ' "${ports[@]}")]/" -e 's/15s/1s/' \
  "$rules/prometheus.yml" >"$folder/prometheus.yml"
promtool check config "$folder/prometheus.yml" >/dev/null
prometheus --config.file="$folder/prometheus.yml" --storage.tsdb.path="$folder/data" \
  --web.listen-address="127.0.0.1:$server" >"$folder/prometheus.log" 2>&1 &

# Waits until the answer of Prometheus to a query contains a text.
await() {
  local query=$1 text=$2 answer
  for _ in $(seq 300); do
    answer=$(curl -sG "127.0.0.1:$server/api/v1/query" --data-urlencode "query=$query" || true)
    [[ $answer == *"$text"* ]] && return
    sleep 0.2
  done
  echo "no \"$text\" in the answer to $query: $answer"
  tail -n 5 "$folder"/*.log
  return 1
}

await 'sum(troupe_cluster_nodes{state="up"})' '"9"'
curl -s "127.0.0.1:${ports[0]}/metrics" | promtool check metrics
await 'ALERTS{alertname="TroupeNodeDown"}' '"result":[]'
kill -9 "${pids[2]}"
await 'ALERTS{alertname="TroupeNodeDown",alertstate="firing"}' '"cluster":"troupe"'
