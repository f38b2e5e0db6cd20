# The node's own alerts as Prometheus rules, for those who judge metrics centrally. All members see a problem of the mesh, so such
# an alert has no instance and fires once. Fire drills page nobody: they change neither the measured load nor alerts with drill="false".
groups:
  - name: reedbase-mesh
    interval: 15s
    rules:
      # Other members report a failed one below. This is for a node that no other one sees.
      - alert: ReedbaseNodeDown
        expr:
          up{job="reedbase-mesh"} == 0 unless on (instance) (last_over_time(reedbase_info[1d]) and
          on (node) reedbase_alert_active{rule="memberFailed", drill="false"})
        for: 1m
        labels: { severity: critical }
        annotations:
          {
            summary: '{{ $labels.instance }} does not answer',
            remedy: 'Look at its service and its log.',
          }
      - alert: ReedbaseMemberFailed
        expr:
          max without (instance, severity) (reedbase_alert_active{rule="memberFailed",
          drill="false"}) == 1
        labels: { severity: critical, rule: memberFailed }
        annotations:
          {
            summary: '{{ $labels.node }} has failed',
            remedy: 'Look at its host and its log, and start it again.',
          }
      - alert: ReedbaseNoReadyCopy
        expr:
          max without (instance, severity) (reedbase_alert_active{rule="noReadyCopy",
          drill="false"}) == 1
        labels: { severity: critical, rule: noReadyCopy }
        annotations:
          {
            summary: 'No node can answer queries on {{ $labels.subject }}',
            remedy: 'Look at {{ $labels.node }}.',
          }
      - alert: ReedbaseNoPrimary
        expr:
          max without (instance, severity) (reedbase_alert_active{rule="noPrimary", drill="false"})
          == 1
        labels: { severity: critical, rule: noPrimary }
        annotations:
          {
            summary: '{{ $labels.subject }} has no primary and takes no writes',
            remedy: 'Start the primary again, or promote a replica. Look at {{ $labels.node }}.',
          }
      - alert: ReedbaseLastCopy
        expr:
          max without (instance, severity) (reedbase_alert_active{rule="lastCopy", drill="false"})
          == 1
        labels: { severity: warning, rule: lastCopy }
        annotations:
          {
            summary: '{{ $labels.subject }} has one copy left',
            remedy: 'Bring the others back. Look at {{ $labels.node }}.',
          }
      - alert: ReedbaseNoLeader
        expr:
          max without (instance) (reedbase_coordination_has_leader or reedbase_coordination_etcd_up)
          == 0
        for: 10s
        labels: { severity: critical, rule: noLeader }
        annotations:
          {
            summary: 'The nodes cannot agree: no leader, or no etcd',
            remedy: 'See what to start or recover: rdb doctor.',
          }
      - alert: ReedbaseLeasesRefused
        expr:
          max without (instance, severity) (reedbase_alert_active{rule="leasesRefused",
          drill="false"}) == 1
        labels: { severity: critical, rule: leasesRefused }
        annotations:
          { summary: '{{ $labels.node }} refuses leases', remedy: 'Run there: rdb doctor.' }
      - alert: ReedbaseWritesRefused
        expr:
          max without (instance, severity) (reedbase_alert_active{rule="writesRefused",
          drill="false"}) == 1
        labels: { severity: critical, rule: writesRefused }
        annotations:
          {
            summary: 'The primary of {{ $labels.subject }} takes no writes',
            remedy: 'On {{ $labels.node }}: rdb doctor.',
          }
      - alert: ReedbaseVoterDown
        expr:
          max without (instance, severity) (reedbase_alert_active{rule="voterDown", drill="false"})
          == 1
        labels: { severity: warning, rule: voterDown }
        annotations:
          {
            summary: 'The coordination group lacks the vote of {{ $labels.node }}',
            remedy: 'See what to do: rdb doctor.',
          }
      - alert: ReedbaseMemberStopped
        expr:
          max without (instance, severity) (reedbase_alert_active{rule="memberStopped",
          drill="false"}) == 1
        labels: { severity: warning, rule: memberStopped }
        annotations:
          {
            summary: '{{ $labels.node }} was stopped and has not returned',
            remedy: 'See what to do: rdb doctor.',
          }
      - alert: ReedbaseCoordinationGroups
        expr:
          max without (instance, severity) (reedbase_alert_active{rule="coordinationGroups",
          drill="false"}) == 1
        labels: { severity: critical, rule: coordinationGroups }
        annotations:
          {
            summary: 'The nodes of a mesh agree through different groups',
            remedy:
              'Keep one group, as the guide to coordination says: each gives out its own leases.',
          }
      - alert: ReedbaseSharedIdentity
        expr:
          max without (instance, severity) (reedbase_alert_active{rule="sharedIdentity",
          drill="false"}) == 1
        labels: { severity: critical, rule: sharedIdentity }
        annotations:
          {
            summary: 'Two processes use the identity of one node',
            remedy:
              'Stop the copy, and delete identity.key from its data folder. Keep the file of a
              primary.',
          }
      - alert: ReedbaseCpuHigh
        expr: avg_over_time(reedbase_measured_cpu_ratio[1m]) > 0.9
        for: 5m
        labels: { severity: critical, rule: cpu }
        annotations:
          { summary: 'CPU of {{ $labels.instance }} is {{ $value | humanizePercentage }}' }
      - alert: ReedbaseMemoryHigh
        expr: reedbase_measured_memory_ratio > 0.95
        for: 1m
        labels: { severity: critical, rule: memory }
        annotations:
          { summary: 'Memory of {{ $labels.instance }} is {{ $value | humanizePercentage }}' }
      # Only the node knows which queries it forwards by design, such as writes at a follower.
      - alert: ReedbaseServerDown
        expr: reedbase_server_up == 0
        for: 10s
        labels: { severity: critical, rule: serverDown }
        annotations:
          { summary: 'The server of {{ $labels.database }} at {{ $labels.server }} is down' }
      - alert: ReedbaseServerLagHigh
        expr: reedbase_server_lag_seconds > 60
        for: 5m
        labels: { severity: warning, rule: serverLag }
        annotations:
          { summary: 'The replica of {{ $labels.database }} at {{ $labels.server }} lags' }
      # Several nodes may avoid one copy. Each names itself for a listed server.
      - alert: ReedbaseCopyAvoided
        expr:
          max without (instance, severity, node) (reedbase_alert_active{rule="copyAvoided",
          drill="false"}) == 1
        labels: { severity: warning, rule: copyAvoided }
        annotations:
          {
            summary: 'Reads avoid the copy of {{ $labels.subject }}',
            remedy: 'See why at a node of the application: rdb status.',
          }
      - alert: ReedbaseForwardRateHigh
        expr: reedbase_alert_active{rule="forwardRate", drill="false"} == 1
        labels: { severity: critical, rule: forwardRate }
        annotations: { summary: '{{ $labels.instance }} forwards more than half of its queries' }
      - alert: ReedbasePeerLatencyHigh
        expr: reedbase_peer_latency_p99_seconds > 0.2
        for: 10m
        labels: { severity: warning, rule: peerLatency }
        annotations:
          {
            summary:
              'Round trip (p99) of {{ $labels.instance }} to {{ $labels.peer }} is {{ $value |
              humanizeDuration }}',
          }
      - alert: ReedbaseDecisionSlow
        expr:
          histogram_quantile(0.99, sum by (instance, le)
          (rate(reedbase_routing_decision_seconds_bucket[5m]))) > 0.001
        for: 5m
        labels: { severity: warning, rule: decisionTime }
        annotations:
          {
            summary:
              'A routing decision (p99) of {{ $labels.instance }} takes {{ $value | humanizeDuration
              }}',
          }
      - alert: ReedbaseMeasurementErrors
        expr:
          rate(reedbase_health_check_failures_total[1m]) / rate(reedbase_health_checks_total[1m]) >
          0.2
        for: 5m
        labels: { severity: warning, rule: measurementErrors }
        annotations:
          {
            summary:
              '{{ $value | humanizePercentage }} of the measurements of {{ $labels.instance }} fail',
          }
      - alert: ReedbaseQuorumLost
        expr: reedbase_quorum_held == 0
        labels: { severity: critical, rule: quorum }
        annotations: { summary: '{{ $labels.instance }} has no quorum' }
      - alert: ReedbasePartition
        expr: max without (instance) (reedbase_partition_open) == 1
        labels: { severity: critical, rule: partition }
        annotations: { summary: 'Many members were lost at once' }
      - alert: ReedbaseDisk
        expr: reedbase_tables_writable == 0 or reedbase_alert_active{rule="disk", subject!=""} == 1
        labels: { severity: critical, rule: disk }
        annotations: { summary: 'A disk of {{ $labels.instance }} cannot be written' }
      - alert: ReedbaseCopiesDiffer
        expr: max without (instance) (reedbase_database_differing_tables) > 0
        for: 10m
        labels: { severity: warning, rule: copies }
        annotations: { summary: 'Copies of {{ $labels.database }} differ in {{ $value }} tables' }
      - alert: ReedbaseFollowerStuck
        expr: sum without (activity, part) (reedbase_copy_state{activity=~"stuck|refusing"}) > 0
        for: 1m
        labels: { severity: critical, rule: followerStuck }
        annotations:
          {
            summary: 'The follower of {{ $labels.database }} on {{ $labels.instance }} is stuck',
            remedy: 'See why on that node: rdb doctor.',
          }
      - alert: ReedbaseFollowerBehind
        expr:
          reedbase_database_replication_lag_seconds * ignoring (activity, part)
          reedbase_copy_state{activity="following"} > 60
        for: 5m
        labels: { severity: warning, rule: followerLag }
        annotations:
          { summary: '{{ $labels.database }} on {{ $labels.instance }} is {{ $value }} s behind' }
      - alert: ReedbaseTransactionInDoubt
        expr: reedbase_transactions_in_doubt > 0
        for: 1m
        labels: { severity: critical, rule: transactionInDoubt }
        annotations: { summary: 'Transactions are in doubt beside {{ $labels.instance }}' }
      - alert: ReedbaseNoSuccessor
        expr:
          max without (instance, failover, sync, without_follower, follower)
          (reedbase_takeover_ready{failover="auto"} or reedbase_takeover_ready{sync="1",
          follower=""}) == 0
        for: 1m
        labels: { severity: warning, rule: noSuccessor }
        annotations:
          {
            summary:
              'Nobody would take over {{ $labels.database }}; rdb doctor at its primary says why',
          }
      - alert: ReedbaseTakeoverRefused
        expr: reedbase_takeover_refused == 1
        for: 1m
        labels: { severity: warning, rule: takeoverRefused }
        annotations:
          { summary: 'The settings failover and sync of {{ $labels.database }} are refused' }
      - alert: ReedbaseUnmergedCommits
        expr: reedbase_copy_unmerged_files > 0
        labels: { severity: warning, rule: unmerged }
        annotations:
          { summary: '{{ $labels.instance }} keeps unmerged commits of {{ $labels.database }}' }
      - alert: ReedbaseArchiveBehind
        expr: reedbase_alert_active{rule="archiveBehind"} == 1
        labels: { severity: warning, rule: archiveBehind }
        annotations: { summary: 'An archive of {{ $labels.instance }} is behind or fails' }
      - alert: ReedbaseLongLog
        expr: reedbase_alert_active{rule="longLog"} == 1
        labels: { severity: warning, rule: longLog }
        annotations: { summary: 'No checkpoint shortens a DuckDB log at {{ $labels.instance }}' }
      - alert: ReedbaseSecondPrimary
        expr:
          max without (instance, severity) (reedbase_alert_active{rule="primaries", drill="false"})
          == 1
        labels: { severity: critical, rule: primaries }
        annotations:
          { summary: '{{ $labels.subject }} has a second primary; rdb doctor says what to do' }
      - alert: ReedbaseClockSkew
        expr: reedbase_alert_active{rule="clock", drill="false"} == 1
        labels: { severity: warning, rule: clock }
        annotations:
          { summary: 'The clock of {{ $labels.node }} differs from those of most others' }
      - alert: ReedbaseCertificate
        expr: reedbase_alert_active{rule="certificate", drill="false"} == 1
        labels: { severity: warning, rule: certificate }
        annotations:
          { summary: 'The certificate {{ $labels.subject }} of {{ $labels.node }} must be renewed' }
      - alert: ReedbaseClientWait
        expr: reedbase_postgres_longest_wait_seconds > 1
        for: 15s
        labels: { severity: warning, rule: clientWait }
        annotations:
          {
            summary:
              'Clients of {{ $labels.database }} wait for a connection at {{ $labels.instance }}',
          }
      - alert: ReedbaseDatabasePaused
        expr: sum without (instance) (reedbase_postgres_paused_clients) >= 0
        for: 5m
        labels: { severity: warning, rule: databasePaused }
        annotations: { summary: '{{ $labels.database }} is paused, and its clients wait' }
