# Alert rules for Prometheus. docs/runbooks.md explains what to do for each alert.
#
# All nodes report the figures of the whole cluster (troupe_cluster_*). A node without a connection
# reports old ones, so the rules use the figures of the node with the newest cluster map.
groups:
  - name: troupe
    rules:
      - record: troupe:newest
        expr: troupe_cluster_map_version == on(cluster) group_left() max by(cluster) (troupe_cluster_map_version)

      # Whether each node could be scraped. If your job has another name, write that here, so that
      # nodes also count that have not answered for a day, or never.
      - record: troupe:up
        expr: up{job="troupe"} or (up and on(job, instance) last_over_time(troupe_build_info[1d]))

      # Only nodes that have joined report a cluster map. A cluster whose targets have vanished, as
      # from DNS, is missed for a day.
      - alert: TroupeClusterDown
        expr: count by(cluster) (last_over_time(troupe:up[1d])) unless on(cluster) troupe_cluster_map_version
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No node of cluster {{ $labels.cluster }} serves, or none can be scraped"

      - alert: TroupeNoTargets
        expr: absent(troupe:up)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus knows no node of troupe, so no other alert can fire"

      # TroupeClusterDown says it if all nodes fail.
      - alert: TroupeScrapeFails
        expr: troupe:up == 0 and on(cluster) troupe_cluster_map_version
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped, so its own alerts cannot fire"

      - alert: TroupeNodeNotJoined
        expr: troupe_node_joined == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} runs, but has not joined its cluster: its log says why"

      # Nodes with a data directory count their kills. One loss of power costs each node one process,
      # and is no pattern. The last values stand in while a node is dead.
      - alert: TroupeNodesKilled
        expr: |
          sum by(cluster) (last_over_time(troupe_recent_kills[5m])) >= 3
          and max by(cluster) (last_over_time(troupe_recent_kills[5m])) >= 2
        labels: { severity: warning }
        annotations:
          summary: "Nodes of cluster {{ $labels.cluster }} were killed {{ $value }} times in the last hour: `troupe status` names them"

      # This sees any kind of end, but only of the processes that have lived to be scraped.
      - alert: TroupeNodeRestarts
        expr: changes(process_start_time_seconds[30m]) >= 3 and on(job, instance) troupe:up
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} was started again {{ $value }} times in 30 minutes"

      # An update or a reboot is over earlier. Use the time of --rebuild-after.
      - alert: TroupeNodeDown
        expr: max by(cluster) (troupe_cluster_nodes{state="down"} and on(instance) troupe:newest) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} nodes of cluster {{ $labels.cluster }} are stopped or do not answer: `troupe status` names them"

      # A node without a data directory leaves the cluster when it is stopped.
      - alert: TroupeTooFewNodes
        expr: |
          max by(cluster) (troupe_cluster_nodes{state="up"} and on(instance) troupe:newest) < 3
          and max by(cluster) (max_over_time(troupe_cluster_nodes{state="up"}[1d])) >= 3
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Cluster {{ $labels.cluster }} has only {{ $value }} nodes up, and may stop with the next failure"

      - alert: TroupeNodeSlow
        expr: max by(cluster, peer, cause) (troupe_peer_slow) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Node {{ $labels.peer }} is much slower than the other nodes, because of its {{ $labels.cause }}"

      - alert: TroupeActorsUnreachable
        expr: max by(cluster) (troupe_cluster_shards_without_primary and on(instance) troupe:newest) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} shards of cluster {{ $labels.cluster }} wait for a node to come back"

      - alert: TroupeStateLost
        expr: max by(cluster) (troupe_cluster_shards_lost and on(instance) troupe:newest) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} shards of cluster {{ $labels.cluster }} have lost all their replicas"

      - alert: TroupeShardsForked
        expr: max by(cluster) (troupe_cluster_shards_forked and on(instance) troupe:newest) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} shards of cluster {{ $labels.cluster }} have two histories, and refuse writes"

      - alert: TroupeReplicasMissing
        expr: max by(cluster) (troupe_cluster_shards_incomplete and on(instance) troupe:newest) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} shards of cluster {{ $labels.cluster }} have had too few replicas for 15 minutes"

      - alert: TroupeShardsStalled
        expr: troupe_shards_stalled > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} shards of {{ $labels.instance }} keep calls waiting, or are closed for a restore"

      # Each node and method is judged by itself, so that many good ones do not hide a bad one.
      - alert: TroupeCallsFail
        expr: |
          sum without(kind) (rate(troupe_call_errors_total{kind=~"failed|refused"}[2m]))
            / rate(troupe_call_seconds_count[2m]) >= 0.1
          and sum without(kind) (increase(troupe_call_errors_total{kind=~"failed|refused"}[2m])) >= 3
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the calls of {{ $labels.type }} {{ $labels.method }} on {{ $labels.instance }} fail or are refused: see `troupe status`"

      # Each node compares itself with its former build, during its first hour.
      - alert: TroupeBuildWorse
        expr: sum by(cluster, build, sign) (troupe_build_worse) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Build {{ $labels.build }} does worse than the former one on {{ $value }} nodes of cluster {{ $labels.cluster }} ({{ $labels.sign }}): see `troupe status`"

      - alert: TroupeNodesCrash
        expr: max by(cluster) (troupe_cluster_recent_crashes) > 0
        labels: { severity: warning }
        annotations:
          summary: "Nodes of cluster {{ $labels.cluster }} have crashed {{ $value }} times in the last hour: `troupe status` lists the crashes"

      - alert: TroupeActorsSuspended
        expr: troupe_actors_suspended > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} actors of {{ $labels.instance }} are suspended, because they failed too often"

      - alert: TroupeWorkflowsStuck
        expr: troupe_workflows_stuck > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} workflows of {{ $labels.instance }} are stuck: `troupe status` names one"

      # An error that the workflow's method declares, such as a rejection, has another outcome.
      - alert: TroupeWorkflowsFail
        expr: sum by(cluster, type, method) (increase(troupe_workflows_ended_total{outcome="failed"}[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "Workflows of {{ $labels.type }} {{ $labels.method }} have failed in cluster {{ $labels.cluster }}: see `troupe actors workflows {{ $labels.type }}`"

      - alert: TroupeCompensationsFail
        expr: sum by(cluster, type, method) (increase(troupe_workflow_compensations_failed_total[15m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "Workflows of {{ $labels.type }} {{ $labels.method }} could not undo their steps in cluster {{ $labels.cluster }}: see `troupe dead-letters`"

      - alert: TroupeRunsPaused
        expr: troupe_runs_paused > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} runs of {{ $labels.instance }} are paused and hold their actors: see `troupe runs`"

      - alert: TroupeDeadLetters
        expr: troupe_dead_letters > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps {{ $value }} dead letters: see `troupe dead-letters`"

      - alert: TroupeWorkFails
        expr: sum by(cluster, what) (troupe_work_failing) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.what }} keeps failing in cluster {{ $labels.cluster }} ({{ $value }} of them): see `troupe status`"

      - alert: TroupeClusterHeld
        expr: troupe_cluster_held == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The cluster of {{ $labels.instance }} was restored, and refuses writes until it is released"

      # For a backup each night, which may take some hours. A node without replicas knows of no backup.
      - alert: TroupeBackupOld
        expr: time() - (max by(cluster) (troupe_last_backup_timestamp_seconds) > 0) > 30 * 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The last backup of cluster {{ $labels.cluster }} is {{ $value | humanizeDuration }} old"

      - alert: TroupeBackupMissing
        expr: max by(cluster) (troupe_last_backup_timestamp_seconds) == 0
        for: 30h
        labels: { severity: warning }
        annotations:
          summary: "Cluster {{ $labels.cluster }} has never been backed up"

      # The archiver and each program that follows its archive report their newest point.
      - record: troupe:point_age_seconds
        expr: timestamp(troupe_newest_point_timestamp_seconds) - troupe_newest_point_timestamp_seconds

      # The lines are for an old point, a target that does not answer, and a job whose targets have
      # vanished, which is missed for a day. A pod that comes back at another address is not missed.
      - alert: TroupeArchiveBehind
        expr: |
          group by(cluster, job) (
            troupe:point_age_seconds > 60
            or (up{job=~"troupe-(archive|postgres)"} unless on(job, instance) troupe:point_age_seconds)
            or (last_over_time(troupe:point_age_seconds[1d]) unless on(cluster, job) troupe:point_age_seconds))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} of cluster {{ $labels.cluster }} has no recent point, or cannot be scraped: its log says why"

      - alert: TroupeTopicHeldUp
        expr: troupe_topics_held_up > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} topics of {{ $labels.instance }} slow their publishers: `troupe status` names a subscriber"

      - alert: TroupeTopicMessagesMissed
        expr: increase(troupe_topic_messages_missed_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "Actors have missed messages of topics of {{ $labels.instance }}: `troupe status` names one"

      - alert: TroupePublicPortNotReady
        expr: troupe_public_ready == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} tells load balancers to send no users: its log and `troupe status` say why"

      - alert: TroupePublicPortFull
        expr: |
          troupe_public_connections > 0.9 * troupe_public_connections_max
          or sum without(reason) (rate(troupe_public_refused_total{reason=~"port-full|evicted|buffers-full|subscriptions-full"}[2m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The public port of {{ $labels.instance }} has little or no room for more connections"

      # Strangers cause a few refusals all the time, and most of them ask for pages that do not exist.
      - alert: TroupePublicPortRefuses
        expr: |
          sum by(cluster, reason) (rate(troupe_public_refused_total{reason!~"unknown-path|tls"}[5m])) > 1
          > on(cluster) group_left() 0.1 * sum by(cluster) (rate(troupe_public_requests_total[5m]))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The public ports of cluster {{ $labels.cluster }} refuse {{ $value | humanize }} requests a second for the reason {{ $labels.reason }}: the logs name the setting or rule"

      - alert: TroupeLoopBlocked
        expr: rate(troupe_blocked_seconds_total[5m]) > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Methods block the event loops of {{ $labels.instance }} for {{ $value | humanizePercentage }} of the time"
      - alert: TroupeMemoryNearlyFull
        expr: troupe_memory_level == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The memory of {{ $labels.instance }} is nearly full"
          description: "Soon its actors cannot grow. Add nodes, or give the nodes more memory."
      - alert: TroupeMemoryFull
        expr: max_over_time(troupe_memory_level[1m]) >= 2
        labels: {severity: critical}
        annotations:
          summary: "The memory of {{ $labels.instance }} is full"
          description: "Calls that make actors grow are refused. Erase actors, add nodes, or give the nodes more memory."
      # A node keeps up to 640 MiB free to rewrite its files, which is much of a small disk. The room
      # rises and falls with each checkpoint, so its lowest value counts.
      - alert: TroupeDiskNearlyFull
        expr: |
          min_over_time(troupe_disk_room_bytes[5m]) < 0.1 * troupe_disk_size_bytes
          or min_over_time(troupe_disk_room_bytes[5m]) < clamp_max(0.2 * troupe_disk_size_bytes, 2^30)
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has room for only {{ $value | humanize1024 }}B more"
          description: "Soon its actors cannot grow. Erase actors, add nodes, or enlarge the disk."
      - alert: TroupeDiskFull
        expr: troupe_disk_refuses_growth == 1
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} has no room for more state"
          description: "Calls that make actors grow are refused, unless other nodes have room. Erase actors, add nodes, or enlarge the disk."
      - alert: TroupeDiskDamaged
        expr: troupe_disk_damaged == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found damaged files"
          description: "The node gets the damaged records from other nodes by itself. Check its disk."
      - alert: TroupeRecordsDamaged
        expr: sum by(cluster) (troupe_shards_damaged) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} shards of cluster {{ $labels.cluster }} have records that are damaged on all running nodes"
          description: "Calls of their actors fail. `troupe status` names them."
      - alert: TroupeClockWrong
        expr: abs(troupe_clock_offset_seconds) > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off the cluster's time"
          description: "The node uses the cluster's time instead. Turn on time synchronisation there, such as chrony."
      - alert: TroupeExpiryHeld
        expr: troupe_expiry_held == 1
        labels: {severity: warning}
        annotations:
          summary: "No actors expire on {{ $labels.instance }}, because its clock has jumped"
          description: "Correct the clock or, if it is right, run `troupe confirm-clock`."
      - alert: TroupeCertificateExpires
        expr: troupe_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires within two weeks"
          description: "Run `troupe certs` again, and copy the new files to the nodes."
      - alert: TroupeNoMajority
        expr: troupe_majority_answers == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "No majority of the voters answers {{ $labels.instance }}"
          description: "Without it, no other node can take over. Start the nodes that are down, or fix the network."
