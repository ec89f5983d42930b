# SPDX-License-Identifier: Apache-2.0
# Alert rules for a Nova KMS cluster. docs/operators/monitoring.md has the setup. The annotation "runbook" is
# the page of this repository that says what to do.
#
# severity: critical  page somebody: keys are not served, or the data or the master secret is at risk
#           warning   investigate today
#           info      investigate if you did not expect it
groups:
  - name: nova-kms-expectations
    rules:
      # Set this to the number of nodes that you run.
      - record: nova_kms:expected_instances
        expr: vector(3)

  - name: nova-kms-service
    rules:
      # A host is covered while one of its slots serves. While most nodes serve, a supervisor gets five minutes to replace one.
      - record: nova_kms:covered_hosts
        expr: >-
          max by (job, kms_host) (nova_kms_serving{kms_host!=""}) == 1
          or max by (job, kms_host) (max_over_time(nova_kms_serving{kms_host!=""}[5m])) == 1
          and on () nova_supervisor_paused == 0
          and on (job) sum by (job) (nova_kms_serving) > scalar(nova_kms:expected_instances) / 2
      # Nodes that need not serve, such as an upgrade's new node before the approval, and its old node at the end.
      - record: nova_kms:standby
        expr: nova_kms_serving == 0 and on (job, kms_host) nova_kms:covered_hosts

      # nova_kms_serving is 1 exactly when /health returns 200.
      - alert: NovaKmsNotServing
        expr: nova_kms_serving == 0 unless on (job, instance) nova_kms:standby
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has not served for 30 s"
          description: "/health of {{ $labels.instance }} has the reason."
          runbook: docs/operators/runbooks/node-out-of-service.md
      # Slot a stands for a host on which neither slot responds.
      - alert: NovaKmsDown
        expr: >-
          up{job=~"nova-kms.*", kms_slot!="b"} == 0
          unless on (job, kms_host) (up{kms_slot="b"} == 1 or nova_kms:covered_hosts)
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: "The node is not running, or is unreachable."
          runbook: docs/operators/runbooks/node-down.md
      - alert: NovaKmsNoNodes
        expr: absent(nova_kms_serving)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No Nova KMS node is scraped"
          description: "All nodes are down, or the Prometheus job has no valid target. Run novakmsctl recover."
          runbook: docs/operators/recovery.md

      # The metric is cluster.total_instances in /status.
      - alert: NovaKmsMembersBelowExpected
        expr: >-
          nova_kms_cluster_instances < scalar(nova_kms:expected_instances)
          unless on (job, instance) nova_kms:standby
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} sees {{ $value }} members"
          description: "The registry lists fewer instances than nova_kms:expected_instances."
          runbook: docs/operators/runbooks/node-down.md

      # Detects an unexpected removal on chain.
      - alert: NovaKmsNotOperator
        expr: nova_kms_operator == 0 unless on (job, instance) nova_kms:standby
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is not a member"
          description: "The registry does not list the node as an active, verified instance."
          runbook: docs/operators/runbooks/node-out-of-service.md

      # Replacements serve without being voters, so the nodes' own verdict is needed as well as their number.
      - alert: NovaKmsQuorumLost
        expr: >-
          sum by (job) (nova_kms_degraded{cause="majority_lost"}) > 0
          or sum by (job) (nova_kms_serving)
          <= max by (job) (nova_kms_replication_members + 1 unless on (job, instance) nova_kms:standby) / 2
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "Nodes of {{ $labels.job }} reach no majority of the voters"
          description: "QUORUM writes fail, and signatures may. Restart no node, and run novakmsctl recover."
          runbook: docs/operators/runbooks/quorum-lost.md
      # The master secret and the data exist only in the nodes' memory.
      - alert: NovaKmsLastNode
        expr: sum by (job) (nova_kms_serving) == 1 and on () nova_kms:expected_instances > 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "One node of {{ $labels.job }} is left"
          description: "If it stops before another node serves, the cluster needs a recovery from shares and a backup. Do not restart it."
          runbook: docs/operators/runbooks/quorum-lost.md
      - alert: NovaKmsRestarting
        expr: resets(nova_kms_uptime_seconds[30m]) > 2
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} started {{ $value }} times in 30 minutes"
          description: "The end of the node's log has the reason."
          runbook: docs/operators/runbooks/node-down.md
      - alert: NovaKmsUnapprovedCode
        expr: max by (job) (nova_kms_approval_waiting_members) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} instances of {{ $labels.job }} wait for approval"
          description: "Custodians have not approved an upgrade, or somebody else has enrolled code."
          runbook: docs/operators/approval.md#a-node-is-refused

      - alert: NovaKmsVersionsDiffer
        expr: count by (job) (count by (job, version) (nova_kms_build_info)) > 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} versions run in {{ $labels.job }}"
          description: "An upgrade was not finished."
          runbook: docs/operators/upgrade.md#roll-back

  - name: nova-kms-memory
    rules:
      # MAX_APP_STORAGE applies to each app, so this rule watches the largest app.
      - alert: NovaKmsAppStorageFilling
        expr: nova_kms_store_app_bytes_peak > 0.8 * nova_kms_store_app_limit_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "An app uses {{ $value | humanize1024 }}B on {{ $labels.instance }}"
          description: "That is over 80 % of MAX_APP_STORAGE; at 100 % its writes are refused."
          runbook: docs/operators/runbooks/storage-full.md
      - alert: NovaKmsStoreFilling
        expr: nova_kms_store_bytes > 0.8 * nova_kms_store_limit_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The store of {{ $labels.instance }} has {{ $value | humanize1024 }}B"
          description: "That is over 80 % of MAX_STORE_BYTES. At 100 %, only apps with very little data can write."
          runbook: docs/operators/runbooks/storage-full.md
      - alert: NovaKmsStoreFull
        expr: nova_kms_store_bytes > 0.95 * nova_kms_store_limit_bytes
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The store of {{ $labels.instance }} is full"
          description: "The store uses over 95 % of MAX_STORE_BYTES."
          runbook: docs/operators/runbooks/storage-full.md
      - alert: NovaKmsWritersFilling
        expr: nova_kms_store_writers > 12000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} remembers {{ $value }} incarnations of nodes"
          description: "At 16,384 it refuses records from nodes that start later."
          runbook: docs/operators/runbooks/storage-full.md
      - alert: NovaKmsMergeOutOfMemory
        expr: >-
          increase(nova_kms_store_merge_refusals_total{reason=~"hard_bytes|writers|memory"}[10m])
          > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot hold the other members' data"
          description: "Records were refused with the reason {{ $labels.reason }}. For hard_bytes and writers, the node leaves service."
          runbook: docs/operators/runbooks/storage-full.md
      - alert: NovaKmsMemoryLow
        expr: nova_kms_memory_available_bytes < 0.1 * nova_kms_memory_total_bytes
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of memory left"
          description: "Less than a tenth of the machine's memory is available. If it runs out, the kernel kills the node."
          runbook: docs/operators/runbooks/storage-full.md

  - name: nova-kms-replication
    rules:
      # The sync success rate over a minute is below 50 %. A node that reaches fewer than half of the other
      # members has no majority.
      - alert: NovaKmsSyncBelowHalf
        expr: >-
          avg_over_time(nova_kms_replication_members_reachable[1m])
          < 0.5 * nova_kms_replication_members unless on (job, instance) nova_kms:standby
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} reaches only {{ $value | humanize }} members, fewer than half"
          description: "QUORUM writes fail on this node. cluster.members in its /status has the errors."
          runbook: docs/operators/runbooks/replication-failing.md
      - alert: NovaKmsPeerUnreachable
        expr: >-
          nova_kms_replication_members_reachable < nova_kms_replication_members
          unless on (job, instance) nova_kms:standby
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} reaches only {{ $value }} of its peers"
          description: "cluster.members in its /status has the member and the error."
          runbook: docs/operators/runbooks/replication-failing.md
      - alert: NovaKmsReplicationLag
        expr: nova_kms_replication_lag_seconds > 30 unless on (job, instance) nova_kms:standby
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanizeDuration }} behind a member"
          description: "Writes arrive late: reads may miss them, and waits for durability time out."
          runbook: docs/operators/runbooks/replication-failing.md
      - alert: NovaKmsDurabilityTimeouts
        expr: increase(nova_kms_durability_timeouts_total[10m]) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Writes on {{ $labels.instance }} were not acknowledged in time"
          description: "The writes are stored, but on fewer members than the client asked for."
          runbook: docs/operators/runbooks/replication-failing.md
      # A node that knows it has no majority refuses a call before counting it, hence the gauges.
      - alert: NovaKmsConditionalWritesFailing
        expr: >-
          nova_kms_conditional_writes_available < nova_kms_conditional_writes_enabled
          unless on (job, instance) nova_kms:standby
          or sum without (result)
          (increase(nova_kms_conditional_operations_total{result=~"unavailable|unknown"}[1m])) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Conditional writes on {{ $labels.instance }} reach no majority"
          description: "Linearizable reads fail too. See cluster.conditional_writes in its /status."
          runbook: docs/operators/runbooks/quorum-lost.md
      # A reset usually happens at startup, before the first scrape, so increase() alone would miss it.
      - alert: NovaKmsDurabilityReset
        expr: >-
          increase(nova_kms_durability_resets_total[1h]) > 0
          or (nova_kms_durability_resets_total > 0 and nova_kms_uptime_seconds < 3600)
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} began to serve without the data of enough members"
          description: "Writes that were acknowledged with QUORUM may be lost."
          runbook: docs/operators/runbooks/durability-reset.md
      - alert: NovaKmsStateDropped
        expr: increase(nova_kms_replication_resets_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} dropped its data and fetched it again"
          description: "The node was out of contact for longer than deletes are remembered."
          runbook: docs/operators/runbooks/replication-failing.md
      - alert: NovaKmsDigestAlarm
        expr: increase(nova_kms_replication_digest_alarms_total[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: "The data of {{ $labels.instance }} differs from a member's after a repair"
          description: "One of the two nodes is faulty or compromised."
          runbook: docs/operators/runbooks/data-differs.md
      - alert: NovaKmsMemberAlarm
        expr: nova_kms_replication_member_alarms > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} reports an alarm for {{ $value }} members"
          description: "Their records are refused, or their data differs. See alarm in cluster.members of /status."
          runbook: docs/operators/runbooks/data-differs.md
      - alert: NovaKmsSilentInstances
        expr: nova_kms_registry_silent_instances > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The registry lists {{ $value }} instances that do not respond to {{ $labels.instance }}"
          description: "These are usually earlier starts of nodes. cluster.silent_instances in /status has the command that stops them on chain. First check that they have exited."
          runbook: docs/operators/runbooks/node-down.md
      - alert: NovaKmsForgedRecords
        expr: increase(nova_kms_replication_forged_records_total[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} received records that fail authentication"
          description: "A member sends records that were not encrypted under the master secret."
          runbook: docs/operators/runbooks/data-differs.md
      - alert: NovaKmsRecordsRefused
        expr: >-
          increase(nova_kms_store_merge_refusals_total{reason!~"hard_bytes|writers|memory"}[15m])
          > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses members' records with the reason {{ $labels.reason }}"
          description: "For skew, check the clocks. Otherwise a member is faulty, or runs another release."
          runbook: docs/operators/runbooks/replication-failing.md

  - name: nova-kms-trust
    rules:
      - alert: NovaKmsClockStepped
        expr: nova_kms_gate_closed{gate="clock"} == 1
        labels:
          severity: critical
        annotations:
          summary: "The clock of {{ $labels.instance }} stepped"
          description: "The node is out of service until the clock is corrected, or until the chain and most members agree with it."
          runbook: docs/operators/runbooks/wrong-clock.md
      - alert: NovaKmsClockOff
        expr: abs(nova_kms_unix_time_seconds - timestamp(nova_kms_unix_time_seconds)) > 2.5
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from Prometheus's by {{ $value }} s"
          description: "That is over half of the default MAX_CLOCK_SKEW_MS."
          runbook: docs/operators/runbooks/wrong-clock.md
      - alert: NovaKmsTlsCredentialEnding
        expr: nova_kms_tls_not_after_seconds - time() < nova_kms_tls_lifetime_seconds / 4
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The TLS credential of {{ $labels.instance }} is not renewed"
          description: "Renewal is due at half of the lifetime. When the credential expires, the node leaves service."
          runbook: docs/operators/runbooks/node-out-of-service.md
      - alert: NovaKmsOdynUnreachable
        expr: nova_kms_degraded{cause="odyn_unreachable"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The runtime of {{ $labels.instance }} (Odyn or nova-runtime) does not respond"
          description: "The node cannot pass on the master secret, and leaves service within a day. Take a backup, and replace it."
          runbook: docs/operators/runbooks/odyn-unreachable.md
      # It fires at once, because only about two minutes are left for a proven backup.
      - alert: NovaKmsChainStale
        expr: nova_kms_degraded{cause="chain_stale"} == 1
        labels:
          severity: critical
        annotations:
          summary: "The view of the chain on {{ $labels.instance }} is about to expire"
          description: "Every call then fails. Take a backup now. degraded in its /status has the error."
          runbook: docs/operators/runbooks/slow-light-client.md
      # A few missed slots on Ethereum look like a short halt.
      - alert: NovaKmsChainHalted
        expr: nova_kms_degraded{cause="chain_halted"} == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The chain has halted, and {{ $labels.instance }} serves for a limited time"
          description: "Every call fails after CHAIN_HALT_SECONDS. Take a backup now, and restart nothing."
          runbook: docs/operators/runbooks/chain-halted.md
      # The average also catches a source that is throttled, and so fails only some reads.
      - alert: NovaKmsChainSourceFailing
        expr: avg_over_time(nova_kms_chain_source_up[5m]) < 0.75 and nova_kms_chain_source_up
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The chain source {{ $labels.source }} fails or lags on {{ $labels.instance }}"
          description: "novakmsctl doctor shows the error."
          runbook: docs/operators/runbooks/chain-source-failed.md
      - alert: NovaKmsChainSourceDisagrees
        expr: increase(nova_kms_chain_source_disagreements_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "The chain source {{ $labels.source }} has contradicted the majority on {{ $labels.instance }}"
          description: "It was outvoted. Compare with a block explorer before you replace it: the others may have stalled."
          runbook: docs/operators/runbooks/chain-source-failed.md
      - alert: NovaKmsNoSpareChainSource
        expr: >-
          sum without (source) (nova_kms_chain_source_up)
          <= floor(count without (source) (nova_kms_chain_source_up) / 2) + 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no spare chain source"
          description: "Without a majority, every call fails and no upgrade is possible. Replace the failed source now."
          runbook: docs/operators/runbooks/chain-source-failed.md
      - alert: NovaKmsRegistryUnreadable
        expr: increase(nova_kms_registry_failed_reads_total[5m]) > 5
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot read the registry"
          description: "The node refuses calls after REGISTRY_CACHE_TTL_SECONDS."
          runbook: docs/operators/runbooks/slow-light-client.md
      - alert: NovaKmsRevocationSlow
        expr: >-
          increase(nova_kms_revocation_seconds_count[1h])
          - ignoring (le) increase(nova_kms_revocation_seconds_bucket{le="15"}[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "A revoked caller kept its permission for over 15 s on {{ $labels.instance }}"
          description: "Reads of the chain are slow, or REGISTRY_REFRESH_SECONDS is high."
          runbook: docs/operators/runbooks/slow-light-client.md
      - alert: NovaKmsFormerSecret
        expr: nova_kms_former_secrets > 0
        labels:
          severity: critical
        annotations:
          summary: "The master secret has changed; {{ $labels.instance }} keeps the former secret"
          description: "All derived keys have changed. Do not restart any node: the former secret is lost when the last node that keeps it stops."
          runbook: docs/operators/runbooks/master-secret-changed.md
      - alert: NovaKmsSecretGiven
        expr: increase(nova_kms_secret_requests_total{result="given"}[1h]) > 0
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.instance }} sent the master secret to a member"
          description: "Expected after a node was added or restarted. secret.given in its log has the wallet."
          runbook: docs/operators/runbooks/master-secret-leaked.md
      - alert: NovaKmsSecretRefused
        expr: increase(nova_kms_secret_requests_total{result="refused"}[15m]) > 20
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} repeatedly refuses requests for the master secret"
          description: "secret.refused in its log has the wallet and the reason."
          runbook: docs/operators/runbooks/master-secret-leaked.md

      - alert: NovaKmsMemberAttestationFailed
        expr: nova_kms_attestation_members{result="failed"} > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses the attestation document of a member"
          description: "attestation in its /status has the wallet, the failed step and the reason."
          runbook: docs/operators/runbooks/attestation-failed.md

      - alert: NovaKmsOwnAttestationUnverified
        expr: sum without (result) (nova_kms_attestation_own{result=~"failed|pending"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot verify its own attestation document"
          description: "attestation in its /status has the reason."
          runbook: docs/operators/runbooks/attestation-failed.md

      - alert: NovaKmsRuntimeSchemeUnknown
        expr: nova_kms_runtime_scheme_unknown == 1
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not know its runtime's encryption scheme"
          description: "Applications that are built with this runtime cannot prove their enclave key."
          runbook: docs/platform/runbooks/runtime-scheme.md

  - name: nova-kms-recovery
    rules:
      - alert: NovaKmsWaitingForCustodians
        expr: nova_kms_recovery_waiting == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} waits for custodians: no node has the master secret"
          description: "Call the custodians, who recover the secret from their shares."
          runbook: docs/operators/recovery.md
      - alert: NovaKmsDataHeld
        expr: >-
          nova_kms_recovery_data_held == 1
          or max without (cause) (nova_kms_degraded{cause="awaiting_restore"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} serves derived keys, but no data, named keys or secrets"
          description: "If another node serves data, fix the network between them. Otherwise restore a backup, or resume without one."
          runbook: docs/operators/recovery.md
      - alert: NovaKmsNoCustodians
        expr: nova_kms_recovery_custodians == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} runs a build without custodians"
          description: "If all nodes stop, every key is lost and no backup can be restored. List custodians and upgrade."
          runbook: docs/operators/runbooks/custodian-unavailable.md
      - alert: NovaKmsShareNotFetched
        expr: max by (job, number, name) (nova_kms_recovery_share_fetched) == 0
        for: 1d
        labels:
          severity: warning
        annotations:
          summary: "Custodian {{ $labels.number }}, {{ $labels.name }}, has not fetched the recovery share"
          description: "Without enough shares, all keys are lost if all nodes stop. The custodian runs novakmsctl custodian sync."
          runbook: docs/operators/runbooks/custodian-unavailable.md

  - name: nova-kms-rotation
    rules:
      - alert: NovaKmsGenerationMissing
        expr: nova_kms_rotation_missing_generation > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} lacks generation {{ $value }} of the master secret"
          description: "The entry on chain is a mistake or an attacker's, or its secret is lost. The node keeps serving. Compare the entry with your record of rotations."
          runbook: docs/operators/runbooks/generations.md#a-generation-is-missing
      - alert: NovaKmsGenerationsDiffer
        expr: >-
          max by (job) (nova_kms_rotation_generation and nova_kms_serving == 1)
          > min by (job) (nova_kms_rotation_generation and nova_kms_serving == 1)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The serving nodes of {{ $labels.job }} use different generations"
          description: "The cluster may have forked, and both sides may accept writes. Restart no node, and run novakmsctl rotate --status."
          runbook: docs/operators/runbooks/generations.md#a-node-is-on-another-branch
      - alert: NovaKmsGenerationDetached
        expr: nova_kms_rotation_detached_generation > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Generation {{ $value }} is in use on {{ $labels.instance }}, but cannot be recovered"
          description: "The chain and the newest shares would not bring it back. If all nodes stop, its keys may be lost."
          runbook: docs/operators/runbooks/generations.md#a-generation-is-detached
      # A skipped generation stays detached, so the alert above may be silenced for good.
      - alert: NovaKmsGenerationOffChain
        expr: nova_kms_rotation_off_chain_generation > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Generation {{ $value }} is in use on {{ $labels.instance }}, but its entry has left the chain"
          description: "No recovery would bring it back. If its hash is in your record of rotations, the owner appends it again at once."
          runbook: docs/operators/runbooks/generations.md#a-generation-is-detached
      - alert: NovaKmsRotationStalled
        expr: nova_kms_rotation_pending_generation > 0
        for: 3d
        labels:
          severity: warning
        annotations:
          summary: "Generation {{ $value }} has been pending on {{ $labels.instance }} for three days"
          description: "Finish or abandon the rotation with novakmsctl rotate."
          runbook: docs/operators/runbooks/generations.md#a-rotation-has-stalled
      - alert: NovaKmsGenerationsUnreadable
        expr: nova_kms_rotation_contract_unreadable > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot read KMSGenerations"
          description: "The node would not notice a rotation, and a new node cannot start."
          runbook: docs/operators/runbooks/generations.md#the-contract-cannot-be-read

  - name: nova-kms-backups
    rules:
      - alert: NovaKmsNoBackup
        expr: max by (job) (nova_kms_backup_timestamp_seconds) == 0
        for: 1h
        labels:
          severity: critical
        annotations:
          summary: "The cluster has no backup"
          description: "If all nodes stop, the data is lost. Schedule novakmsctl backup."
          runbook: docs/operators/runbooks/backups-failing.md
      - alert: NovaKmsBackupOld
        expr: min by (job) (nova_kms_backup_age_seconds and nova_kms_backup_timestamp_seconds > 0) > 3600
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The last complete backup is {{ $value | humanizeDuration }} old"
          description: "Read the error output of the scheduled novakmsctl backup."
          runbook: docs/operators/runbooks/backups-failing.md
      - alert: NovaKmsBackupPermissionExpiring
        expr: max by (job) (nova_kms_backup_permission_expiry_timestamp_seconds > 0) - time() < 7 * 86400
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The permission to take backups expires within 7 days, or has expired"
          description: "The owner of KMSRegistry signs a new permission with novakmsctl permit."
          runbook: docs/operators/runbooks/backups-failing.md

  - name: nova-kms-takeover
    rules:
      - alert: NovaKmsTakeoverBlocked
        expr: nova_kms_takeover_blocked == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot finish the takeover"
          description: "Do not stop or terminate an old node. takeover.note in /status has the reason."
          runbook: docs/platform/runbooks/takeover-blocked.md
      - alert: NovaKmsTakeoverStalled
        expr: nova_kms_takeover_under_way == 1 and on (job, instance) nova_kms_takeover_nodes{state="active"} == 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "The old nodes are stopped, and {{ $labels.instance }} still serves no data"
          description: "Applications cannot read or write. See takeover in /status."
          runbook: docs/platform/runbooks/takeover-blocked.md
      - alert: NovaKmsTakeoverWalletConflict
        expr: nova_kms_takeover_wallet_conflicts > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} found two wallets under one name on the old nodes"
          description: "Both wallets are kept. Tell the owner of each app in takeover.wallet_conflicts of /status."
          runbook: docs/platform/runbooks/takeover-blocked.md

  - name: nova-kms-calls
    rules:
      # Each service counts separately, so that many derivations do not hide failing signatures.
      - alert: NovaKmsCallsFailing
        expr: >-
          sum by (job, instance, service) (label_replace(
          rate(nova_kms_calls_total{method=~".*KmsService/.*|.*KeyService/.*",
          code=~"INTERNAL|UNKNOWN|DATA_LOSS|UNAVAILABLE|DEADLINE_EXCEEDED"}[5m]),
          "service", "$1", "method", ".*[.](.*)/.*"))
          > 0.05 * sum by (job, instance, service) (label_replace(
          rate(nova_kms_calls_total{method=~".*KmsService/.*|.*KeyService/.*"}[5m]),
          "service", "$1", "method", ".*[.](.*)/.*"))
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "More than 5 % of the {{ $labels.service }} calls to {{ $labels.instance }} fail"
          description: "The callers are not at fault. See service.fault in the node's log, and the reason in /health."
          runbook: docs/operators/runbooks/calls-failing.md
      # All other services. They respond with UNAVAILABLE while a caller polls, hence the higher threshold.
      - alert: NovaKmsServiceFailing
        expr: >-
          sum by (job, instance, service) (label_replace(
          rate(nova_kms_calls_total{method!~".*KmsService/.*|.*KeyService/.*",
          code=~"INTERNAL|UNKNOWN|DATA_LOSS|UNAVAILABLE|DEADLINE_EXCEEDED"}[5m]),
          "service", "$1", "method", ".*[.](.*)/.*"))
          > 0.9 * sum by (job, instance, service) (label_replace(
          rate(nova_kms_calls_total{method!~".*KmsService/.*|.*KeyService/.*"}[5m]),
          "service", "$1", "method", ".*[.](.*)/.*"))
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Nearly all {{ $labels.service }} calls to {{ $labels.instance }} fail"
          description: "Owners, custodians or members cannot use this service. Their error messages have the reason."
          runbook: docs/operators/runbooks/calls-failing.md
      - alert: NovaKmsCallsRefused
        expr: >-
          sum by (job, instance) (rate(nova_kms_calls_total{code="RESOURCE_EXHAUSTED"}[5m])) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $value | humanize }} calls a second"
          description: "The calls exceed a rate limit, a quota or another limit. The error messages name it."
          runbook: docs/operators/runbooks/calls-failing.md
      - alert: NovaKmsAuditEventsDropped
        expr: increase(nova_kms_audit_dropped_events_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} drops audit events of the lane {{ $labels.lane }}"
          description: "The log has their number, but not their names or paths."
          runbook: docs/operators/runbooks/audit-events-dropped.md
      # The excluded methods wait by design.
      - alert: NovaKmsCallsSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, service, le) (label_replace(
          rate(nova_kms_call_duration_seconds_bucket{
          method!~".*/Pull|.*/FetchMasterSecret|.*/GetAttestation|.*/Attest|.*/ReadBackup|.*/RestoreBackup"}[5m]),
          "service", "$1", "method", ".*[.](.*)/.*"))) > 0.25
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "1 % of the {{ $labels.service }} calls to {{ $labels.instance }} take over {{ $value | humanizeDuration }}"
          description: "The node is overloaded, or writes wait for other members."
          runbook: docs/operators/runbooks/calls-failing.md
      - alert: NovaKmsHandshakesFailing
        expr: >-
          sum by (job, instance) (rate(nova_kms_handshakes_total{result!="ok"}[5m])) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanize }} handshakes a second fail on {{ $labels.instance }}"
          description: "The result label of nova_kms_handshakes_total has the cause."
          runbook: docs/operators/runbooks/calls-failing.md

  # These need the job kms-supervisor (docs/operators/supervisor.md).
  - name: nova-kms-supervisor
    rules:
      - alert: NovaKmsSupervisorSilent
        expr: time() - max(max_over_time(nova_supervisor_check_timestamp_seconds[7d])) > 780
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "No supervisor has checked the cluster for 15 minutes"
          description: "A node that exits is not replaced."
          runbook: docs/operators/runbooks/supervisor.md
      - alert: NovaKmsSupervisorPages
        expr: max by (reason) (nova_supervisor_page) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The supervisor needs a person: {{ $labels.reason }}"
          description: "It cannot repair this safely by itself."
          runbook: docs/operators/runbooks/supervisor.md
      - alert: NovaKmsSupervisorStuck
        expr: min(nova_supervisor_repairing) == 1
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: "The supervisor has not repaired the cluster in 15 minutes"
          description: "Its log says what it waits for."
          runbook: docs/operators/runbooks/supervisor.md
      - alert: NovaKmsSupervisorPaused
        expr: min(nova_supervisor_paused) == 1
        for: 1d
        labels:
          severity: warning
        annotations:
          summary: "The supervisor has paused for a day, because two versions are active"
          description: "A node that exits is not replaced."
          runbook: docs/operators/runbooks/supervisor.md
      - alert: NovaKmsSupervisorGasLow
        expr: max(nova_supervisor_affordable_replacements) < 20
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The registrar can pay for only {{ $value }} replacements"
          description: "Send ETH to the registrar."
          runbook: docs/operators/runbooks/supervisor.md
