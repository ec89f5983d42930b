# SPDX-License-Identifier: Apache-2.0
# Alerts of a Nova KMS cluster. What each means and what to do is in docs/operators/monitoring.md, "Alerts". The
# rows of the deployment guide's table "Key Metrics to Watch" are marked "Guide:".
#
# severity: critical  wake somebody: keys are not served, or data, secret or trust is in danger
#           warning   look at it today
#           info      worth knowing, when you did not expect it
groups:
  - name: nova-kms-expectations
    rules:
      # How many nodes you run. Change this one number.
      - record: nova_kms:expected_instances
        expr: vector(3)

  - name: nova-kms-service
    rules:
      # Guide: /health is not 200 for 30 s. /health and nova_kms_serving are the same thing.
      - alert: NovaKmsNotServing
        expr: nova_kms_serving == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has not served for 30 s"
          description: "/health of {{ $labels.instance }} says why."
      - alert: NovaKmsDown
        expr: up{job=~"nova-kms.*"} == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: "The node does not run, or cannot be reached."
      - alert: NovaKmsNoNodes
        expr: absent(nova_kms_serving)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No Nova KMS node is scraped"
          description: "All nodes are down, or the job of Prometheus names none."

      # Guide: cluster.total_instances below what is expected.
      - alert: NovaKmsMembersBelowExpected
        expr: nova_kms_cluster_instances < scalar(nova_kms:expected_instances)
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} sees {{ $value }} members"
          description: "The registry lists fewer instances than nova_kms:expected_instances."

      # Guide: on-chain isOperator, unexpected removal.
      - alert: NovaKmsNotOperator
        expr: nova_kms_operator == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is not a member"
          description: "The registry does not list it as an active, verified instance."

      - alert: NovaKmsQuorumLost
        expr: sum by (job) (nova_kms_serving) <= max by (job) (nova_kms_replication_members + 1) / 2
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Only {{ $value }} nodes of {{ $labels.job }} serve: no majority"
          description: "Writes with QUORUM fail, and acknowledged ones are at risk."
      # Nothing is stored anywhere but in the nodes' memory.
      - alert: NovaKmsLastNode
        expr: sum by (job) (nova_kms_serving) == 1 and on () nova_kms:expected_instances > 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "One node of {{ $labels.job }} is left"
          description: "If it stops before another one serves, the master secret and all data are lost."
      - alert: NovaKmsRestarting
        expr: resets(nova_kms_uptime_seconds[30m]) > 2
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} started {{ $value }} times in 30 minutes"
          description: "Its standard error has the reason, with exit code 1 or 2."
      - alert: NovaKmsVersionsDiffer
        expr: count by (job) (count by (job, version) (nova_kms_build_info)) > 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} versions run in {{ $labels.job }}"
          description: "An upgrade was not finished."

  - name: nova-kms-memory
    rules:
      # Guide: data_store.total_bytes approaching MAX_APP_STORAGE.
      - alert: NovaKmsAppStorageFilling
        expr: nova_kms_store_app_bytes_peak > 0.8 * nova_kms_store_app_limit_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "An app uses {{ $value | humanize1024 }}B on {{ $labels.instance }}"
          description: "That is over 80 % of MAX_APP_STORAGE; at 100 % its writes are refused."
      - alert: NovaKmsStoreFilling
        expr: nova_kms_store_bytes > 0.8 * nova_kms_store_limit_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The store of {{ $labels.instance }} has {{ $value | humanize1024 }}B"
          description: "That is over 80 % of MAX_STORE_BYTES; at 100 % only apps that hold little can write."
      - alert: NovaKmsStoreFull
        expr: nova_kms_store_bytes > 0.95 * nova_kms_store_limit_bytes
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The store of {{ $labels.instance }} is full"
          description: "Over 95 % of MAX_STORE_BYTES."
      - alert: NovaKmsWritersFilling
        expr: nova_kms_store_writers > 12000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} remembers {{ $value }} starts of nodes"
          description: "At 16,384 it takes nothing more of nodes that start."
      - alert: NovaKmsMergeOutOfMemory
        expr: >-
          increase(nova_kms_store_merge_refusals_total{reason=~"hard_bytes|writers|memory"}[10m])
          > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no room for what other members hold"
          description: "Records were refused for {{ $labels.reason }}. For hard_bytes and writers the node leaves service."
      - alert: NovaKmsMemoryLow
        expr: nova_kms_memory_available_bytes < 0.1 * nova_kms_memory_total_bytes
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of memory left"
          description: "Less than a tenth of the machine's. At its end the kernel ends the node."

  - name: nova-kms-replication
    rules:
      # Guide: sync success rate below 50 %: of the members that it should pull from, over a minute. With
      # less than half of them a node has no majority.
      - alert: NovaKmsSyncBelowHalf
        expr: >-
          avg_over_time(nova_kms_replication_members_reachable[1m])
          < 0.5 * nova_kms_replication_members
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} pulls from {{ $value | humanize }} members, less than half"
          description: "Writes with QUORUM fail there. cluster.members of its /status has the errors."
      - alert: NovaKmsPeerUnreachable
        expr: nova_kms_replication_members_reachable < nova_kms_replication_members
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} reaches only {{ $value }} of its peers"
          description: "cluster.members of its /status says which one, and why."
      - alert: NovaKmsReplicationLag
        expr: nova_kms_replication_lag_seconds > 30
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanizeDuration }} behind a member"
          description: "Writes arrive late: reads may miss them, and waits for durability time out."
      - alert: NovaKmsDurabilityTimeouts
        expr: increase(nova_kms_durability_timeouts_total[10m]) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Writes on {{ $labels.instance }} were not acknowledged in time"
          description: "They are stored there, and on fewer members than was asked for."
      # A node that knows it has no majority refuses a call before counting it, hence the gauges.
      - alert: NovaKmsConditionalWritesFailing
        expr: >-
          nova_kms_conditional_writes_available < nova_kms_conditional_writes_enabled
          or sum without (result)
          (increase(nova_kms_conditional_operations_total{result=~"unavailable|unknown"}[1m])) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Conditional writes on {{ $labels.instance }} reach no majority"
          description: "Linearizable reads fail too. See cluster.conditional_writes in its /status."
      # A node counts from zero when it starts, which is when this happens.
      - alert: NovaKmsDurabilityReset
        expr: >-
          increase(nova_kms_durability_resets_total[1h]) > 0
          or (nova_kms_durability_resets_total > 0 and nova_kms_uptime_seconds < 3600)
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} went into service without enough members"
          description: "Writes that were acknowledged with QUORUM may be lost."
      - alert: NovaKmsStateDropped
        expr: increase(nova_kms_replication_resets_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} dropped its data and fetched it again"
          description: "It was out of touch longer than deletes are remembered."
      - alert: NovaKmsDigestAlarm
        expr: increase(nova_kms_replication_digest_alarms_total[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: "The data of {{ $labels.instance }} differs from a member's after a repair"
          description: "One of the two is faulty, or lies."
      - alert: NovaKmsMemberAlarm
        expr: nova_kms_replication_member_alarms > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} holds something against {{ $value }} members"
          description: "\"alarm\": true in cluster.members of its /status says which."
      - alert: NovaKmsSilentInstances
        expr: nova_kms_registry_silent_instances > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The registry lists {{ $value }} instances that {{ $labels.instance }} does not hear"
          description: "Former starts of nodes, usually. cluster.silent_instances in its /status has the command that stops them on chain."
      - alert: NovaKmsForgedRecords
        expr: increase(nova_kms_replication_forged_records_total[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} was sent records that do not open"
          description: "A member sends what nobody with the master secret has sealed."
      - alert: NovaKmsRecordsRefused
        expr: >-
          increase(nova_kms_store_merge_refusals_total{reason!~"hard_bytes|writers|memory"}[15m])
          > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses records of members as {{ $labels.reason }}"
          description: "skew: clocks. Anything else: a member of another version, or a faulty one."

  - name: nova-kms-trust
    rules:
      - alert: NovaKmsClockStepped
        expr: nova_kms_gate_closed{gate="clock"} == 1
        labels:
          severity: critical
        annotations:
          summary: "The clock of {{ $labels.instance }} stepped"
          description: "It is out of service until the clock is right, or the chain and most members have the same date."
      - alert: NovaKmsClockOff
        expr: abs(nova_kms_unix_time_seconds - timestamp(nova_kms_unix_time_seconds)) > 2.5
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.instance }} is {{ $value }} s from this machine's"
          description: "That is over half of MAX_CLOCK_SKEW_MS."
      - alert: NovaKmsTlsCredentialEnding
        expr: nova_kms_tls_not_after_seconds - time() < nova_kms_tls_lifetime_seconds / 4
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The TLS credential of {{ $labels.instance }} is not renewed"
          description: "It is renewed at half of its life. When it ends, the node leaves service."
      - alert: NovaKmsRegistryUnreadable
        expr: increase(nova_kms_registry_failed_reads_total[5m]) > 5
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot read the registry"
          description: "After REGISTRY_CACHE_TTL_SECONDS calls are refused."
      - alert: NovaKmsRevocationSlow
        expr: >-
          increase(nova_kms_revocation_seconds_count[1h])
          - ignoring (le) increase(nova_kms_revocation_seconds_bucket{le="15"}[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "A revoked caller kept its permission for over 15 s on {{ $labels.instance }}"
          description: "The chain answers late, or REGISTRY_REFRESH_SECONDS is long."
      - alert: NovaKmsFormerSecret
        expr: nova_kms_former_secrets > 0
        labels:
          severity: critical
        annotations:
          summary: "The master secret has changed; {{ $labels.instance }} keeps the one before"
          description: "Derived keys are others now. To go back, reset the hash on chain again. Restart no node before: the former secret ends with the last that keeps it."
      - alert: NovaKmsSecretGiven
        expr: increase(nova_kms_secret_requests_total{result="given"}[1h]) > 0
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.instance }} gave the master secret to a member"
          description: "Expected after a node was added or restarted. secret.given in its log has the wallet."
      - alert: NovaKmsSecretRefused
        expr: increase(nova_kms_secret_requests_total{result="refused"}[15m]) > 20
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses the master secret to a member again and again"
          description: "secret.refused in its log has the wallet and the reason."

  - name: nova-kms-recovery
    rules:
      - alert: NovaKmsWaitingForCustodians
        expr: nova_kms_recovery_waiting == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} waits for custodians: nobody else has the master secret"
          description: "Call them. docs/operators/recovery.md begins with what to do."
      - alert: NovaKmsDataHeld
        expr: nova_kms_recovery_data_held == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} serves keys and no data"
          description: "If another node serves data, fix the network between them. Otherwise restore a backup, or say that there is none: docs/operators/recovery.md."
      - alert: NovaKmsNoCustodians
        expr: nova_kms_recovery_custodians == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} runs a build without custodians"
          description: "If all nodes stop, every key is lost and no backup can be restored. List custodians and upgrade: docs/operators/deployment.md."
      - alert: NovaKmsShareNotFetched
        expr: max by (job, number, name) (nova_kms_recovery_share_fetched) == 0
        for: 1d
        labels:
          severity: warning
        annotations:
          summary: "Custodian {{ $labels.number }}, {{ $labels.name }}, has not fetched the recovery share"
          description: "Without enough shares all keys are lost when all nodes end. The custodian runs: novakmsctl recovery fetch"

  - name: nova-kms-backups
    rules:
      - alert: NovaKmsNoBackup
        expr: max by (job) (nova_kms_backup_timestamp_seconds) == 0
        for: 1h
        labels:
          severity: critical
        annotations:
          summary: "The cluster has no backup"
          description: "If all nodes stop, the data is lost. Schedule novakmsctl backup: docs/operators/backup.md."
      - alert: NovaKmsBackupOld
        expr: min by (job) (nova_kms_backup_age_seconds and nova_kms_backup_timestamp_seconds > 0) > 3600
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The last complete backup is {{ $value | humanizeDuration }} old"
          description: "Read the error output of the scheduled novakmsctl backup."
      - alert: NovaKmsBackupPermissionExpiring
        expr: max by (job) (nova_kms_backup_permission_expiry_timestamp_seconds > 0) - time() < 7 * 86400
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The permission to take backups expires within 7 days, or has expired"
          description: "The owner of KMSRegistry signs a new one with novakmsctl permit."

  - name: nova-kms-takeover
    rules:
      - alert: NovaKmsTakeoverBlocked
        expr: nova_kms_takeover_blocked == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot finish the takeover"
          description: "Do not stop or terminate an old node. takeover.note in /status has the reason: docs/operators/takeover.md."
      - alert: NovaKmsTakeoverStalled
        expr: nova_kms_takeover_under_way == 1 and on (job, instance) nova_kms_takeover_nodes{state="active"} == 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "The old nodes are stopped, and {{ $labels.instance }} still serves no data"
          description: "Applications cannot read or write. See takeover in /status: docs/operators/takeover.md."
      - alert: NovaKmsTakeoverWalletConflict
        expr: nova_kms_takeover_wallet_conflicts > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} found two wallets under one name on the old nodes"
          description: "Both are kept. Tell the owner of each app in takeover.wallet_conflicts in /status: docs/operators/takeover.md."

  - name: nova-kms-calls
    rules:
      - alert: NovaKmsCallsFailing
        expr: >-
          sum by (job, instance) (rate(nova_kms_calls_total{method=~".*KmsService.*",
          code=~"INTERNAL|UNKNOWN|DATA_LOSS|UNAVAILABLE|DEADLINE_EXCEEDED"}[5m]))
          > 0.05 * sum by (job, instance) (rate(nova_kms_calls_total{method=~".*KmsService.*"}[5m]))
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "More than 5 % of the calls of {{ $labels.instance }} fail"
          description: "Not for what the callers ask. service.fault in its log, and the reason in /health."
      - alert: NovaKmsCallsRefused
        expr: >-
          sum by (job, instance) (rate(nova_kms_calls_total{code="RESOURCE_EXHAUSTED"}[5m])) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $value | humanize }} calls a second"
          description: "For a rate, a quota or a bound; the answers name it."
      - alert: NovaKmsCallsSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le)
          (rate(nova_kms_call_duration_seconds_bucket{method=~".*KmsService.*"}[5m]))) > 0.25
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "1 % of the calls of {{ $labels.instance }} take over {{ $value | humanizeDuration }}"
          description: "Overload, or waits for durability."
      - alert: NovaKmsHandshakesFailing
        expr: >-
          sum by (job, instance) (rate(nova_kms_handshakes_total{result!="ok"}[5m])) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanize }} handshakes a second fail on {{ $labels.instance }}"
          description: "nova_kms_handshakes_total says how: strangers, wrong clocks or chains, a storm."
