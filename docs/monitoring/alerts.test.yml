# SPDX-License-Identifier: Apache-2.0
# Checks that each alert fires when it should, not earlier, and without other alerts. Instance "a" has the
# fault, and instance "b" is just within the limit. Run with: tools/check monitoring
rule_files:
  - alerts.yml
evaluation_interval: 30s
tests:

  # Three healthy nodes: traffic, a revocation, a renewed credential.
  - name: healthy
    interval: 10s
    input_series:
      - series: 'up{job="nova-kms",instance="a"}'
        values: "1x400"
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x400"
      - series: 'nova_kms_operator{job="nova-kms",instance="a"}'
        values: "1x400"
      - series: 'nova_kms_cluster_instances{job="nova-kms",instance="a"}'
        values: "3x400"
      - series: 'nova_kms_uptime_seconds{job="nova-kms",instance="a"}'
        values: "0+10x400"
      - series: 'nova_kms_build_info{job="nova-kms",instance="a",version="0.1.0"}'
        values: "1x400"
      - series: 'nova_kms_store_bytes{job="nova-kms",instance="a"}'
        values: "800+1x400"
      - series: 'nova_kms_store_limit_bytes{job="nova-kms",instance="a"}'
        values: "10000x400"
      - series: 'nova_kms_store_app_bytes_peak{job="nova-kms",instance="a"}'
        values: "80x400"
      - series: 'nova_kms_store_app_limit_bytes{job="nova-kms",instance="a"}'
        values: "100x400"
      - series: 'nova_kms_memory_available_bytes{job="nova-kms",instance="a"}'
        values: "100x400"
      - series: 'nova_kms_memory_total_bytes{job="nova-kms",instance="a"}'
        values: "1000x400"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="a"}'
        values: "2x400"
      - series: 'nova_kms_replication_members_reachable{job="nova-kms",instance="a"}'
        values: "2x400"
      - series: 'nova_kms_replication_lag_seconds{job="nova-kms",instance="a"}'
        values: "0 0.2 0.1 0x398"
      - series: 'nova_kms_durability_timeouts_total{job="nova-kms",instance="a"}'
        values: "0x400"
      - series: 'nova_kms_durability_resets_total{job="nova-kms",instance="a"}'
        values: "0x400"
      - series: 'nova_kms_replication_resets_total{job="nova-kms",instance="a"}'
        values: "0x400"
      - series: 'nova_kms_replication_digest_alarms_total{job="nova-kms",instance="a"}'
        values: "0x400"
      - series: 'nova_kms_replication_member_alarms{job="nova-kms",instance="a"}'
        values: "0x400"
      - series: 'nova_kms_replication_forged_records_total{job="nova-kms",instance="a"}'
        values: "0x400"
      - series: 'nova_kms_store_merge_refusals_total{job="nova-kms",instance="a",reason="skew"}'
        values: "0x400"
      - series: 'nova_kms_store_merge_refusals_total{job="nova-kms",instance="a",reason="hard_bytes"}'
        values: "0x400"
      - series: 'nova_kms_gate_closed{job="nova-kms",instance="a",gate="clock"}'
        values: "0x400"
      - series: 'nova_kms_unix_time_seconds{job="nova-kms",instance="a"}'
        values: "1+10x400"
      - series: 'nova_kms_tls_not_after_seconds{job="nova-kms",instance="a"}'
        values: "8000x200 11600x200"
      - series: 'nova_kms_tls_lifetime_seconds{job="nova-kms",instance="a"}'
        values: "7200x400"
      - series: 'nova_kms_registry_failed_reads_total{job="nova-kms",instance="a"}'
        values: "0x200 1x200"
      - series: 'nova_kms_revocation_seconds_count{job="nova-kms",instance="a"}'
        values: "0x100 1x300"
      - series: 'nova_kms_revocation_seconds_bucket{job="nova-kms",instance="a",le="15"}'
        values: "0x100 1x300"
      - series: 'nova_kms_secret_requests_total{job="nova-kms",instance="a",result="given"}'
        values: "0x400"
      - series: 'nova_kms_secret_requests_total{job="nova-kms",instance="a",result="refused"}'
        values: "0x400"
      - series: 'nova_kms_calls_total{job="nova-kms",instance="a",method="novakms.v1.KmsService/Get",code="OK"}'
        values: "0+1000x400"
      - series: 'nova_kms_calls_total{job="nova-kms",instance="a",method="novakms.v1.KmsService/Get",code="UNAVAILABLE"}'
        values: "0+10x400"
      - series: 'nova_kms_calls_total{job="nova-kms",instance="a",method="novakms.v1.KmsService/Put",code="RESOURCE_EXHAUSTED"}'
        values: "0+5x400"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="a",method="novakms.v1.KmsService/Get",le="0.25"}'
        values: "0+1000x400"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="a",method="novakms.v1.KmsService/Get",le="1.0"}'
        values: "0+1000x400"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="a",method="novakms.v1.KmsService/Get",le="+Inf"}'
        values: "0+1000x400"
      - series: 'nova_kms_handshakes_total{job="nova-kms",instance="a",result="ok"}'
        values: "0+50x400"
      - series: 'nova_kms_handshakes_total{job="nova-kms",instance="a",result="tls"}'
        values: "0+5x400"
      - series: 'up{job="nova-kms",instance="b"}'
        values: "1x400"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x400"
      - series: 'nova_kms_operator{job="nova-kms",instance="b"}'
        values: "1x400"
      - series: 'nova_kms_cluster_instances{job="nova-kms",instance="b"}'
        values: "3x400"
      - series: 'nova_kms_uptime_seconds{job="nova-kms",instance="b"}'
        values: "0+10x400"
      - series: 'nova_kms_build_info{job="nova-kms",instance="b",version="0.1.0"}'
        values: "1x400"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="b"}'
        values: "2x400"
      - series: 'nova_kms_replication_members_reachable{job="nova-kms",instance="b"}'
        values: "2x400"
      - series: 'up{job="nova-kms",instance="c"}'
        values: "1x400"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x400"
      - series: 'nova_kms_operator{job="nova-kms",instance="c"}'
        values: "1x400"
      - series: 'nova_kms_cluster_instances{job="nova-kms",instance="c"}'
        values: "3x400"
      - series: 'nova_kms_uptime_seconds{job="nova-kms",instance="c"}'
        values: "0+10x400"
      - series: 'nova_kms_build_info{job="nova-kms",instance="c",version="0.1.0"}'
        values: "1x400"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="c"}'
        values: "2x400"
      - series: 'nova_kms_replication_members_reachable{job="nova-kms",instance="c"}'
        values: "2x400"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 1m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 62m
        exp_samples: []

  - name: NovaKmsNotServing
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x5 0x12"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x5 0x2 1x10"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x20"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 60s
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 90s
        exp_samples:
          - { labels: '{alertname="NovaKmsNotServing",instance="a"}', value: 1 }

  - name: NovaKmsDown
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'up{job="nova-kms",instance="a"}'
        values: "1x5 0x12"
      - series: 'up{job="nova-kms",instance="b"}'
        values: "1x5 0x2 1x10"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 60s
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 90s
        exp_samples:
          - { labels: '{alertname="NovaKmsDown",instance="a"}', value: 1 }

  - name: NovaKmsNoNodes
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x6 _x40"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 1m
        exp_samples:
          - { labels: '{alertname="NovaKmsLastNode"}', value: 1 }
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="NovaKmsLastNode"}', value: 1 }
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="NovaKmsNoNodes"}', value: 1 }

  - name: NovaKmsMembersBelowExpected
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_cluster_instances{job="nova-kms",instance="a"}'
        values: "3x6 2x20"
      - series: 'nova_kms_cluster_instances{job="nova-kms",instance="b"}'
        values: "3x30"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 2m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 150s
        exp_samples:
          - { labels: '{alertname="NovaKmsMembersBelowExpected",instance="a"}', value: 1 }

  - name: NovaKmsNotOperator
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_operator{job="nova-kms",instance="a"}'
        values: "1x6 0x20"
      - series: 'nova_kms_operator{job="nova-kms",instance="b"}'
        values: "1x6 0x5 1x20"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 2m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 150s
        exp_samples:
          - { labels: '{alertname="NovaKmsNotOperator",instance="a"}', value: 1 }

  # Three of five are a majority.
  - name: quorum_held
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x60"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x60"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x60"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="a"}'
        values: "4x60"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="b"}'
        values: "4x60"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="c"}'
        values: "4x60"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="d"}'
        values: "4x60"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="e"}'
        values: "4x60"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples: []

  # Two of five are not a majority.
  - name: NovaKmsQuorumLost
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x60"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x60"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="a"}'
        values: "4x60"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="b"}'
        values: "4x60"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="c"}'
        values: "4x60"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="d"}'
        values: "4x60"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="e"}'
        values: "4x60"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 0s
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 1m
        exp_samples:
          - { labels: '{alertname="NovaKmsQuorumLost"}', value: 1 }

  # Two of four are not a majority either.
  - name: quorum_of_four
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x60"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x60"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="a"}'
        values: "3x60"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="b"}'
        values: "3x60"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="c"}'
        values: "3x60"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="d"}'
        values: "3x60"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 1m
        exp_samples:
          - { labels: '{alertname="NovaKmsQuorumLost"}', value: 1 }

  - name: NovaKmsLastNode
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x60"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x5 0x2 1x6 0x40"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 60s
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 120s
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="NovaKmsLastNode"}', value: 1 }
          - { labels: '{alertname="NovaKmsNotServing",instance="b"}', value: 1 }

  - name: NovaKmsRestarting
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_uptime_seconds{job="nova-kms",instance="a"}'
        values: "0+60x5 0+60x5 0+60x5 0+60x5"
      - series: 'nova_kms_uptime_seconds{job="nova-kms",instance="b"}'
        values: "0+60x9 0+60x5 0+60x5"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 17m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 19m
        exp_samples:
          - { labels: '{alertname="NovaKmsRestarting",instance="a"}', value: 1 }

  - name: NovaKmsUnapprovedCode
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_approval_waiting_members{job="nova-kms",instance="c"}'
        values: "0x5 1x30"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="NovaKmsUnapprovedCode"}', value: 1 }

  - name: NovaKmsVersionsDiffer
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_build_info{job="nova-kms",instance="a",version="0.1.0"}'
        values: "1x75"
      - series: 'nova_kms_build_info{job="nova-kms",instance="b",version="0.2.0"}'
        values: "1x75"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 50m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 70m
        exp_samples:
          - { labels: '{alertname="NovaKmsVersionsDiffer"}', value: 1 }

  - name: versions_equal_again
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_build_info{job="nova-kms",instance="a",version="0.1.0"}'
        values: "1x50 _x30"
      - series: 'nova_kms_build_info{job="nova-kms",instance="a",version="0.2.0"}'
        values: "_x50 1x30"
      - series: 'nova_kms_build_info{job="nova-kms",instance="b",version="0.2.0"}'
        values: "1x75"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 70m
        exp_samples: []

  - name: NovaKmsAppStorageFilling
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_store_app_bytes_peak{job="nova-kms",instance="a"}'
        values: "81x60"
      - series: 'nova_kms_store_app_bytes_peak{job="nova-kms",instance="b"}'
        values: "80x60"
      - series: 'nova_kms_store_app_limit_bytes{job="nova-kms",instance="a"}'
        values: "100x60"
      - series: 'nova_kms_store_app_limit_bytes{job="nova-kms",instance="b"}'
        values: "100x60"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NovaKmsAppStorageFilling",instance="a"}', value: 1 }

  - name: NovaKmsStoreFilling
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_store_bytes{job="nova-kms",instance="a"}'
        values: "81x60"
      - series: 'nova_kms_store_bytes{job="nova-kms",instance="b"}'
        values: "80x60"
      - series: 'nova_kms_store_limit_bytes{job="nova-kms",instance="a"}'
        values: "100x60"
      - series: 'nova_kms_store_limit_bytes{job="nova-kms",instance="b"}'
        values: "100x60"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NovaKmsStoreFilling",instance="a"}', value: 1 }

  - name: NovaKmsStoreFull
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_store_bytes{job="nova-kms",instance="a"}'
        values: "96x60"
      - series: 'nova_kms_store_bytes{job="nova-kms",instance="b"}'
        values: "95x60"
      - series: 'nova_kms_store_limit_bytes{job="nova-kms",instance="a"}'
        values: "100x60"
      - series: 'nova_kms_store_limit_bytes{job="nova-kms",instance="b"}'
        values: "100x60"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 50s
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="NovaKmsStoreFull",instance="a"}', value: 1 }
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NovaKmsStoreFilling",instance="a"}', value: 1 }
          - { labels: '{alertname="NovaKmsStoreFilling",instance="b"}', value: 1 }
          - { labels: '{alertname="NovaKmsStoreFull",instance="a"}', value: 1 }

  - name: NovaKmsWritersFilling
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_store_writers{job="nova-kms",instance="a"}'
        values: "12001x20"
      - series: 'nova_kms_store_writers{job="nova-kms",instance="b"}'
        values: "12000x20"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NovaKmsWritersFilling",instance="a"}', value: 1 }

  - name: NovaKmsMergeOutOfMemory
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_store_merge_refusals_total{job="nova-kms",instance="a",reason="hard_bytes"}'
        values: "0x5 1x20"
      - series: 'nova_kms_store_merge_refusals_total{job="nova-kms",instance="b",reason="hard_bytes"}'
        values: "0x25"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NovaKmsMergeOutOfMemory",instance="a"}', value: 1 }
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 18m
        exp_samples: []

  - name: NovaKmsMemoryLow
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_memory_available_bytes{job="nova-kms",instance="a"}'
        values: "9x60"
      - series: 'nova_kms_memory_available_bytes{job="nova-kms",instance="b"}'
        values: "10x60"
      - series: 'nova_kms_memory_total_bytes{job="nova-kms",instance="a"}'
        values: "100x60"
      - series: 'nova_kms_memory_total_bytes{job="nova-kms",instance="b"}'
        values: "100x60"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 1m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="NovaKmsMemoryLow",instance="a"}', value: 1 }

  # One of four, and two of four.
  - name: NovaKmsSyncBelowHalf
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x90"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x90"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x90"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x90"
      - series: 'nova_kms_serving{job="nova-kms",instance="e"}'
        values: "1x90"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="a"}'
        values: "4x90"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="b"}'
        values: "4x90"
      - series: 'nova_kms_replication_members_reachable{job="nova-kms",instance="a"}'
        values: "1x90"
      - series: 'nova_kms_replication_members_reachable{job="nova-kms",instance="b"}'
        values: "2x90"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 50s
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="NovaKmsSyncBelowHalf",instance="a"}', value: 1 }

  # Members come and go: reachable half of the time is enough, a third is not.
  - name: sync_flapping
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x90"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x90"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x90"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x90"
      - series: 'nova_kms_serving{job="nova-kms",instance="e"}'
        values: "1x90"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="a"}'
        values: "4x90"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="b"}'
        values: "4x90"
      - series: 'nova_kms_replication_members_reachable{job="nova-kms",instance="a"}'
        values: "3 0 0 3 0 0 3 0 0 3 0 0 3 0 0 3 0 0 3 0 0"
      - series: 'nova_kms_replication_members_reachable{job="nova-kms",instance="b"}'
        values: "4 1 4 1 4 1 4 1 4 1 4 1 4 1 4 1 4 1 4 1"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 200s
        exp_samples:
          - { labels: '{alertname="NovaKmsSyncBelowHalf",instance="a"}', value: 1 }

  # A single node has no member to pull from.
  - name: no_peers
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="a"}'
        values: "0x90"
      - series: 'nova_kms_replication_members_reachable{job="nova-kms",instance="a"}'
        values: "0x90"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 14m
        exp_samples: []

  - name: NovaKmsPeerUnreachable
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x90"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x90"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x90"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x90"
      - series: 'nova_kms_serving{job="nova-kms",instance="e"}'
        values: "1x90"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="a"}'
        values: "4x90"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="b"}'
        values: "4x90"
      - series: 'nova_kms_replication_members_reachable{job="nova-kms",instance="a"}'
        values: "3x90"
      - series: 'nova_kms_replication_members_reachable{job="nova-kms",instance="b"}'
        values: "4x90"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NovaKmsPeerUnreachable",instance="a"}', value: 1 }

  - name: NovaKmsReplicationLag
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_replication_lag_seconds{job="nova-kms",instance="a"}'
        values: "0x6 31x20"
      - series: 'nova_kms_replication_lag_seconds{job="nova-kms",instance="b"}'
        values: "30x30"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 2m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 150s
        exp_samples:
          - { labels: '{alertname="NovaKmsReplicationLag",instance="a"}', value: 1 }

  - name: NovaKmsDurabilityTimeouts
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_durability_timeouts_total{job="nova-kms",instance="a"}'
        values: "0x5 1x30"
      - series: 'nova_kms_durability_timeouts_total{job="nova-kms",instance="b"}'
        values: "7x40"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="NovaKmsDurabilityTimeouts",instance="a"}', value: 1 }
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 18m
        exp_samples: []

  # a loses its majority, and the rounds of b time out. c has one failure and many refusals for a quota.
  # d is in a cluster with an older release, where conditional writes are not enabled.
  - name: NovaKmsConditionalWritesFailing
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_conditional_writes_enabled{job="nova-kms",instance="a"}'
        values: "1x60"
      - series: 'nova_kms_conditional_writes_available{job="nova-kms",instance="a"}'
        values: "1x5 0x24 1x30"
      - series: 'nova_kms_conditional_operations_total{job="nova-kms",instance="b",result="unknown"}'
        values: "0x5 1+1x24 25x30"
      - series: 'nova_kms_conditional_operations_total{job="nova-kms",instance="c",result="unavailable"}'
        values: "0x5 1x55"
      - series: 'nova_kms_conditional_operations_total{job="nova-kms",instance="c",result="refused"}'
        values: "0+5x60"
      - series: 'nova_kms_conditional_writes_enabled{job="nova-kms",instance="d"}'
        values: "0x60"
      - series: 'nova_kms_conditional_writes_available{job="nova-kms",instance="d"}'
        values: "0x60"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 2m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="NovaKmsConditionalWritesFailing",instance="a"}', value: 1 }
          - { labels: '{alertname="NovaKmsConditionalWritesFailing",instance="b"}', value: 1 }
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples: []

  # a restarts and counts from zero before it is scraped again; b has been up for a long time.
  - name: NovaKmsDurabilityReset
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_durability_resets_total{job="nova-kms",instance="a"}'
        values: "0x5 1x100"
      - series: 'nova_kms_uptime_seconds{job="nova-kms",instance="a"}'
        values: "99999+60x5 40+60x100"
      - series: 'nova_kms_durability_resets_total{job="nova-kms",instance="b"}'
        values: "1x105"
      - series: 'nova_kms_uptime_seconds{job="nova-kms",instance="b"}'
        values: "7200+60x105"
      - series: 'nova_kms_durability_resets_total{job="nova-kms",instance="d"}'
        values: "_x5 1x100"
      - series: 'nova_kms_uptime_seconds{job="nova-kms",instance="d"}'
        values: "_x5 40+60x100"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="NovaKmsDurabilityReset",instance="a"}', value: 1 }
          - { labels: '{alertname="NovaKmsDurabilityReset",instance="d"}', value: 1 }
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 70m
        exp_samples: []

  - name: NovaKmsStateDropped
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_replication_resets_total{job="nova-kms",instance="a"}'
        values: "0x5 1x100"
      - series: 'nova_kms_replication_resets_total{job="nova-kms",instance="b"}'
        values: "3x105"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="NovaKmsStateDropped",instance="a"}', value: 1 }

  - name: NovaKmsDigestAlarm
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_replication_digest_alarms_total{job="nova-kms",instance="a"}'
        values: "0x5 1x100"
      - series: 'nova_kms_replication_digest_alarms_total{job="nova-kms",instance="b"}'
        values: "3x105"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="NovaKmsDigestAlarm",instance="a"}', value: 1 }

  - name: NovaKmsMemberAlarm
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_replication_member_alarms{job="nova-kms",instance="a"}'
        values: "0x5 1x20"
      - series: 'nova_kms_replication_member_alarms{job="nova-kms",instance="b"}'
        values: "0x5 1x1 0x20"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="NovaKmsMemberAlarm",instance="a"}', value: 1 }

  - name: NovaKmsSilentInstances
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_registry_silent_instances{job="nova-kms",instance="a"}'
        values: "0x5 1x60"
      - series: 'nova_kms_registry_silent_instances{job="nova-kms",instance="b"}'
        values: "0x5 1x25 0x60"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="NovaKmsSilentInstances",instance="a"}', value: 1 }

  - name: NovaKmsForgedRecords
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_replication_forged_records_total{job="nova-kms",instance="a"}'
        values: "0x5 1x100"
      - series: 'nova_kms_replication_forged_records_total{job="nova-kms",instance="b"}'
        values: "3x105"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="NovaKmsForgedRecords",instance="a"}', value: 1 }

  - name: NovaKmsRecordsRefused
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_store_merge_refusals_total{job="nova-kms",instance="a",reason="skew"}'
        values: "0x5 1x100"
      - series: 'nova_kms_store_merge_refusals_total{job="nova-kms",instance="b",reason="skew"}'
        values: "3x105"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="NovaKmsRecordsRefused",instance="a"}', value: 1 }
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 25m
        exp_samples: []

  - name: NovaKmsClockStepped
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_gate_closed{job="nova-kms",instance="a",gate="clock"}'
        values: "0x5 1x6"
      - series: 'nova_kms_gate_closed{job="nova-kms",instance="b",gate="replica"}'
        values: "1x12"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 30s
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 90s
        exp_samples:
          - { labels: '{alertname="NovaKmsClockStepped",instance="a"}', value: 1 }

  # Prometheus counts from 0 here.
  - name: NovaKmsClockOff
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_unix_time_seconds{job="nova-kms",instance="a"}'
        values: "2.6+10x30"
      - series: 'nova_kms_unix_time_seconds{job="nova-kms",instance="b"}'
        values: "2.5+10x30"
      - series: 'nova_kms_unix_time_seconds{job="nova-kms",instance="d"}'
        values: "-2.6+10x30"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 50s
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 70s
        exp_samples:
          - { labels: '{alertname="NovaKmsClockOff",instance="a"}', value: 1 }
          - { labels: '{alertname="NovaKmsClockOff",instance="d"}', value: 1 }

  - name: NovaKmsTlsCredentialEnding
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_tls_not_after_seconds{job="nova-kms",instance="a"}'
        values: "7200x150"
      - series: 'nova_kms_tls_lifetime_seconds{job="nova-kms",instance="a"}'
        values: "7200x150"
      - series: 'nova_kms_tls_not_after_seconds{job="nova-kms",instance="b"}'
        values: "7200x60 10800x90"
      - series: 'nova_kms_tls_lifetime_seconds{job="nova-kms",instance="b"}'
        values: "7200x150"
      - series: 'nova_kms_tls_not_after_seconds{job="nova-kms",instance="d"}'
        values: "0x150"
      - series: 'nova_kms_tls_lifetime_seconds{job="nova-kms",instance="d"}'
        values: "7200x150"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="NovaKmsTlsCredentialEnding",instance="d"}', value: 1 }
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 97m
        exp_samples:
          - { labels: '{alertname="NovaKmsTlsCredentialEnding",instance="a"}', value: 1 }
          - { labels: '{alertname="NovaKmsTlsCredentialEnding",instance="d"}', value: 1 }

  - name: NovaKmsRegistryUnreadable
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_registry_failed_reads_total{job="nova-kms",instance="a"}'
        values: "0x5 0+2x20"
      - series: 'nova_kms_registry_failed_reads_total{job="nova-kms",instance="b"}'
        values: "0x5 0+1x20"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 13m
        exp_samples:
          - { labels: '{alertname="NovaKmsRegistryUnreadable",instance="a"}', value: 1 }

  - name: NovaKmsRevocationSlow
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_revocation_seconds_count{job="nova-kms",instance="a"}'
        values: "0x5 2x100"
      - series: 'nova_kms_revocation_seconds_bucket{job="nova-kms",instance="a",le="15"}'
        values: "0x5 1x100"
      - series: 'nova_kms_revocation_seconds_count{job="nova-kms",instance="b"}'
        values: "0x5 2x100"
      - series: 'nova_kms_revocation_seconds_bucket{job="nova-kms",instance="b",le="15"}'
        values: "0x5 2x100"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="NovaKmsRevocationSlow",instance="a"}', value: 1 }

  - name: NovaKmsFormerSecret
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_former_secrets{job="nova-kms",instance="a"}'
        values: "0x5 1x6"
      - series: 'nova_kms_former_secrets{job="nova-kms",instance="b"}'
        values: "0x12"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 30s
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 90s
        exp_samples:
          - { labels: '{alertname="NovaKmsFormerSecret",instance="a"}', value: 1 }

  - name: NovaKmsSecretGiven
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_secret_requests_total{job="nova-kms",instance="a",result="given"}'
        values: "0x5 1x100"
      - series: 'nova_kms_secret_requests_total{job="nova-kms",instance="b",result="given"}'
        values: "3x105"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="NovaKmsSecretGiven",instance="a"}', value: 1 }

  - name: NovaKmsSecretRefused
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_secret_requests_total{job="nova-kms",instance="a",result="refused"}'
        values: "0+3x60"
      - series: 'nova_kms_secret_requests_total{job="nova-kms",instance="b",result="refused"}'
        values: "0+1x60"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="NovaKmsSecretRefused",instance="a"}', value: 1 }

  - name: NovaKmsMemberAttestationFailed
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_attestation_members{job="nova-kms",instance="a",result="failed"}'
        values: "0x9 1x20"
      - series: 'nova_kms_attestation_members{job="nova-kms",instance="b",result="pending"}'
        values: "1x30"
      - series: 'nova_kms_attestation_members{job="nova-kms",instance="b",result="unsupported"}'
        values: "1x30"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="NovaKmsMemberAttestationFailed",instance="a"}', value: 1 }

  - name: NovaKmsOwnAttestationUnverified
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_attestation_own{job="nova-kms",instance="a",result="pending"}'
        values: "1x9 0x20"
      - series: 'nova_kms_attestation_own{job="nova-kms",instance="a",result="failed"}'
        values: "0x9 1x20"
      - series: 'nova_kms_attestation_own{job="nova-kms",instance="b",result="unsupported"}'
        values: "1x30"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="NovaKmsOwnAttestationUnverified",instance="a"}', value: 1 }

  - name: NovaKmsRuntimeSchemeUnknown
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_runtime_scheme_unknown{job="nova-kms",instance="a"}'
        values: "0x2 1x5"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 1m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="NovaKmsRuntimeSchemeUnknown",instance="a"}', value: 1 }

  - name: NovaKmsWaitingForCustodians
    interval: 30s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_recovery_waiting{job="nova-kms",instance="a"}'
        values: "0x4 1x20"
      - series: 'nova_kms_recovery_waiting{job="nova-kms",instance="b"}'
        values: "0x10 1 0x10"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NovaKmsWaitingForCustodians",instance="a"}', value: 1 }

  - name: NovaKmsDataHeld
    interval: 30s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_recovery_data_held{job="nova-kms",instance="a"}'
        values: "0x4 1x20"
      - series: 'nova_kms_recovery_data_held{job="nova-kms",instance="b"}'
        values: "0x10 1 0x10"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NovaKmsDataHeld",instance="a"}', value: 1 }

  - name: NovaKmsNoCustodians
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x20"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x20"
      - series: 'nova_kms_recovery_custodians{job="nova-kms",instance="a"}'
        values: "0x20"
      - series: 'nova_kms_recovery_custodians{job="nova-kms",instance="b"}'
        values: "5x20"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NovaKmsNoCustodians",instance="a"}', value: 1 }

  - name: NovaKmsGenerationMissing
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x20"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x20"
      - series: 'nova_kms_rotation_missing_generation{job="nova-kms",instance="a"}'
        values: "1x20"
      - series: 'nova_kms_rotation_missing_generation{job="nova-kms",instance="b"}'
        values: "0x20"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NovaKmsGenerationMissing",instance="a"}', value: 1 }

  - name: NovaKmsGenerationsDiffer
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x30"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x20 0x9"
      - series: 'nova_kms_rotation_generation{job="nova-kms",instance="a"}'
        values: "0x1 1x7 2x20"
      # It follows the first rotation after two minutes, and not the second.
      - series: 'nova_kms_rotation_generation{job="nova-kms",instance="b"}'
        values: "0x3 1x26"
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 14m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 16m
        exp_samples:
          - { labels: '{alertname="NovaKmsGenerationsDiffer"}', value: 1 }
      - expr: 'ALERTS{alertname="NovaKmsGenerationsDiffer"}'
        eval_time: 23m
        exp_samples: []

  - name: NovaKmsGenerationDetached
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x20"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x20"
      - series: 'nova_kms_rotation_detached_generation{job="nova-kms",instance="a"}'
        values: "1x20"
      - series: 'nova_kms_rotation_detached_generation{job="nova-kms",instance="b"}'
        values: "0x20"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NovaKmsGenerationDetached",instance="a"}', value: 1 }

  - name: NovaKmsGenerationOffChain
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x20"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x20"
      - series: 'nova_kms_rotation_off_chain_generation{job="nova-kms",instance="a"}'
        values: "1x20"
      - series: 'nova_kms_rotation_off_chain_generation{job="nova-kms",instance="b"}'
        values: "0x20"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NovaKmsGenerationOffChain",instance="a"}', value: 1 }

  - name: NovaKmsGenerationsUnreadable
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x20"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x20"
      - series: 'nova_kms_rotation_contract_unreadable{job="nova-kms",instance="a"}'
        values: "1x20"
      - series: 'nova_kms_rotation_contract_unreadable{job="nova-kms",instance="b"}'
        values: "0x20"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 9m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="NovaKmsGenerationsUnreadable",instance="a"}', value: 1 }

  - name: NovaKmsAuditEventsDropped
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x60"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x60"
      - series: 'nova_kms_audit_dropped_events_total{job="nova-kms",instance="a",lane="usage"}'
        values: "0x10 5x50"
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 9m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="NovaKmsAuditEventsDropped"}', value: 1 }
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 40m
        exp_samples: []

  - name: NovaKmsNoBackup
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x200"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x200"
      - series: 'nova_kms_backup_timestamp_seconds{job="nova-kms",instance="a"}'
        values: "0x200"
      - series: 'nova_kms_backup_age_seconds{job="nova-kms",instance="a"}'
        values: "1700000000+60x200"
      - series: 'nova_kms_backup_permission_expiry_timestamp_seconds{job="nova-kms",instance="a"}'
        values: "0x200"
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 55m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 65m
        exp_samples:
          - { labels: '{alertname="NovaKmsNoBackup"}', value: 1 }

  - name: NovaKmsBackupOld
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x200"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x200"
      - series: 'nova_kms_backup_timestamp_seconds{job="nova-kms",instance="a"}'
        values: "1x200"
      - series: 'nova_kms_backup_age_seconds{job="nova-kms",instance="a"}'
        values: "0+60x200"
      - series: 'nova_kms_backup_timestamp_seconds{job="nova-kms",instance="c"}'
        values: "1x200"
      - series: 'nova_kms_backup_age_seconds{job="nova-kms",instance="c"}'
        values: "9000+60x200"
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 60m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 70m
        exp_samples:
          - { labels: '{alertname="NovaKmsBackupOld"}', value: 1 }

  - name: NovaKmsBackupPermissionExpiring
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x200"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x200"
      - series: 'nova_kms_backup_permission_expiry_timestamp_seconds{job="nova-kms",instance="a"}'
        values: "608400x200"
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 60m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 80m
        exp_samples:
          - { labels: '{alertname="NovaKmsBackupPermissionExpiring"}', value: 1 }

  - name: NovaKmsTakeoverBlocked
    interval: 30s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_takeover_blocked{job="nova-kms",instance="a"}'
        values: "0x4 1x40"
      - series: 'nova_kms_takeover_blocked{job="nova-kms",instance="b"}'
        values: "1x6 0x40"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="NovaKmsTakeoverBlocked",instance="a"}', value: 1 }

  - name: NovaKmsTakeoverStalled
    interval: 30s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_takeover_under_way{job="nova-kms",instance="a"}'
        values: "1x60"
      - series: 'nova_kms_takeover_nodes{job="nova-kms",instance="a",state="active"}'
        values: "3x4 0x56"
      - series: 'nova_kms_takeover_under_way{job="nova-kms",instance="b"}'
        values: "1x60"
      - series: 'nova_kms_takeover_nodes{job="nova-kms",instance="b",state="active"}'
        values: "3x60"
      - series: 'nova_kms_takeover_under_way{job="nova-kms",instance="c"}'
        values: "1x10 0x50"
      - series: 'nova_kms_takeover_nodes{job="nova-kms",instance="c",state="active"}'
        values: "3x4 0x56"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 11m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="NovaKmsTakeoverStalled",instance="a"}', value: 1 }

  - name: NovaKmsTakeoverWalletConflict
    interval: 30s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_takeover_wallet_conflicts{job="nova-kms",instance="a"}'
        values: "0x6 1x20"
      - series: 'nova_kms_takeover_wallet_conflicts{job="nova-kms",instance="b"}'
        values: "0x30"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 2m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="NovaKmsTakeoverWalletConflict",instance="a"}', value: 1 }

  - name: NovaKmsCallsFailing
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_calls_total{job="nova-kms",instance="a",method="novakms.v1.KmsService/Get",code="OK"}'
        values: "0+93x60"
      - series: 'nova_kms_calls_total{job="nova-kms",instance="a",method="novakms.v1.KmsService/Get",code="UNAVAILABLE"}'
        values: "0+7x60"
      - series: 'nova_kms_calls_total{job="nova-kms",instance="b",method="novakms.v1.KmsService/Get",code="OK"}'
        values: "0+60x60"
      - series: 'nova_kms_calls_total{job="nova-kms",instance="b",method="novakms.v1.KmsService/Get",code="UNAVAILABLE"}'
        values: "0+4x60"
      - series: 'nova_kms_calls_total{job="nova-kms",instance="b",method="novakms.v1.KmsService/Get",code="NOT_FOUND"}'
        values: "0+36x60"
      - series: 'nova_kms_calls_total{job="nova-kms",instance="b",method="novakms.v1.PeerService/Pull",code="UNAVAILABLE"}'
        values: "0+50x60"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 1m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="NovaKmsCallsFailing",instance="a"}', value: 1 }

  - name: NovaKmsCallsRefused
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_calls_total{job="nova-kms",instance="a",method="novakms.v1.KmsService/Get",code="RESOURCE_EXHAUSTED"}'
        values: "0+11x90"
      - series: 'nova_kms_calls_total{job="nova-kms",instance="b",method="novakms.v1.KmsService/Get",code="RESOURCE_EXHAUSTED"}'
        values: "0+10x90"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="NovaKmsCallsRefused",instance="a"}', value: 1 }

  - name: NovaKmsCallsSlow
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="a",method="novakms.v1.KmsService/Get",le="0.250000"}'
        values: "0+98x90"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="a",method="novakms.v1.KmsService/Get",le="1.000000"}'
        values: "0+100x90"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="a",method="novakms.v1.KmsService/Get",le="+Inf"}'
        values: "0+100x90"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="b",method="novakms.v1.KmsService/Get",le="0.250000"}'
        values: "0+100x90"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="b",method="novakms.v1.KmsService/Get",le="1.000000"}'
        values: "0+100x90"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="b",method="novakms.v1.KmsService/Get",le="+Inf"}'
        values: "0+100x90"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="b",method="novakms.v1.PeerService/Pull",le="0.250000"}'
        values: "0+0x90"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="b",method="novakms.v1.PeerService/Pull",le="1.000000"}'
        values: "0+0x90"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="b",method="novakms.v1.PeerService/Pull",le="+Inf"}'
        values: "0+100x90"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="NovaKmsCallsSlow",instance="a"}', value: 1 }

  - name: NovaKmsHandshakesFailing
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x2000"
      - series: 'nova_kms_serving{job="nova-kms",instance="d"}'
        values: "1x2000"
      - series: 'nova_kms_handshakes_total{job="nova-kms",instance="a",result="identity"}'
        values: "0+11x90"
      - series: 'nova_kms_handshakes_total{job="nova-kms",instance="b",result="identity"}'
        values: "0+10x90"
      - series: 'nova_kms_handshakes_total{job="nova-kms",instance="b",result="ok"}'
        values: "0+100x90"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="NovaKmsHandshakesFailing",instance="a"}', value: 1 }

  # The texts of a notification.
  - name: annotations
    interval: 10s
    input_series:
      - { series: 'nova_kms_serving{job="nova-kms",instance="kms-1:8000"}', values: "0x12" }
    alert_rule_test:
      - alertname: NovaKmsNotServing
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, job: nova-kms, instance: "kms-1:8000" }
            exp_annotations:
              summary: "kms-1:8000 has not served for 30 s"
              description: "/health of kms-1:8000 has the reason."
              runbook: docs/operators/runbooks/node-out-of-service.md

  - name: majority_lost_although_replacements_serve
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x130"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="a"}'
        values: "2x60"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="b"}'
        values: "3x60"
      - series: 'nova_kms_replication_members{job="nova-kms",instance="c"}'
        values: "3x60"
      - series: 'nova_kms_degraded{job="nova-kms",instance="a",cause="majority_lost"}'
        values: "0x6 1x50"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 1m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="NovaKmsQuorumLost"}', value: 1 }

  - name: NovaKmsChainStale
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x130"
      - series: 'nova_kms_degraded{job="nova-kms",instance="a",cause="chain_stale"}'
        values: "0x6 1x50"
      - series: 'nova_kms_degraded{job="nova-kms",instance="b",cause="chain_stale"}'
        values: "0x60"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 1m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 90s
        exp_samples:
          - { labels: '{alertname="NovaKmsChainStale",instance="a"}', value: 1 }

  - name: NovaKmsOdynUnreachable
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x30"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x30"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x30"
      - series: 'nova_kms_degraded{job="nova-kms",instance="a",cause="odyn_unreachable"}'
        values: "0x6 1x24"
      - series: 'nova_kms_degraded{job="nova-kms",instance="b",cause="odyn_unreachable"}'
        values: "0x15 1x3 0x10"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 1m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="NovaKmsOdynUnreachable",instance="a"}', value: 1 }

  - name: NovaKmsChainHalted
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x130"
      - series: 'nova_kms_degraded{job="nova-kms",instance="a",cause="chain_halted"}'
        values: "0x6 1x50"
      # Three missed slots.
      - series: 'nova_kms_degraded{job="nova-kms",instance="b",cause="chain_halted"}'
        values: "0x5 1x2 0x50"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 1m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="NovaKmsChainHalted",instance="a"}', value: 1 }

  - name: NovaKmsChainSourceFailing
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x130"
      - series: 'nova_kms_chain_source_up{job="nova-kms",instance="a",source="s1"}'
        values: "1x130"
      - series: 'nova_kms_chain_source_up{job="nova-kms",instance="a",source="s2"}'
        values: "1x130"
      - series: 'nova_kms_chain_source_up{job="nova-kms",instance="a",source="s3"}'
        values: "1x130"
      - series: 'nova_kms_chain_source_up{job="nova-kms",instance="a",source="s4"}'
        values: "1x130"
      - series: 'nova_kms_chain_source_up{job="nova-kms",instance="a",source="s5"}'
        values: "1x30 0x100"
      - series: 'nova_kms_chain_source_up{job="nova-kms",instance="b",source="s1"}'
        values: "1x130"
      - series: 'nova_kms_chain_source_up{job="nova-kms",instance="b",source="s2"}'
        values: "1x50 0x2 1x80"
      - series: 'nova_kms_chain_source_up{job="nova-kms",instance="b",source="s3"}'
        values: "1x30 0x3 1x3 0x3 1x3 0x3 1x3 0x3 1x3 0x3 1x3 0x3 1x3 0x3 1x3 0x3 1x3"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="NovaKmsChainSourceFailing",instance="a"}', value: 1 }
          - { labels: '{alertname="NovaKmsChainSourceFailing",instance="b"}', value: 1 }

  - name: NovaKmsChainSourceDisagrees
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x130"
      - series: 'nova_kms_chain_source_disagreements_total{job="nova-kms",instance="a",source="s1"}'
        values: "0x6 1x124"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 1m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="NovaKmsChainSourceDisagrees",instance="a"}', value: 1 }
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples: []

  - name: NovaKmsNoSpareChainSource
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x130"
      - series: 'nova_kms_chain_source_up{job="nova-kms",instance="a",source="s1"}'
        values: "1x130"
      - series: 'nova_kms_chain_source_up{job="nova-kms",instance="a",source="s2"}'
        values: "1x130"
      - series: 'nova_kms_chain_source_up{job="nova-kms",instance="a",source="s3"}'
        values: "1x30 0x100"
      - series: 'nova_kms_chain_source_up{job="nova-kms",instance="b",source="s1"}'
        values: "1x130"
      - series: 'nova_kms_chain_source_up{job="nova-kms",instance="b",source="s2"}'
        values: "1x130"
      - series: 'nova_kms_chain_source_up{job="nova-kms",instance="b",source="s3"}'
        values: "1x130"
      - series: 'nova_kms_chain_source_up{job="nova-kms",instance="b",source="s4"}'
        values: "1x30 0x100"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="NovaKmsChainSourceFailing",instance="a"}', value: 1 }
          - { labels: '{alertname="NovaKmsChainSourceFailing",instance="b"}', value: 1 }
          - { labels: '{alertname="NovaKmsNoSpareChainSource",instance="a"}', value: 1 }
          - { labels: '{alertname="NovaKmsNoSpareChainSource",instance="b"}', value: 1 }

  - name: failing_signatures_among_many_derivations
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x130"
      - series: 'nova_kms_calls_total{job="nova-kms",instance="a",method="novakms.v1.KmsService/Derive",code="OK"}'
        values: "0+1000x130"
      - series: 'nova_kms_calls_total{job="nova-kms",instance="a",method="novakms.v1.KeyService/Sign",code="UNAVAILABLE"}'
        values: "0+1x130"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 1m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="NovaKmsCallsFailing",instance="a"}', value: 1 }

  - name: NovaKmsServiceFailing
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x130"
      - series: 'nova_kms_calls_total{job="nova-kms",instance="a",method="novakms.v1.OwnerService/DisableKey",code="UNAVAILABLE"}'
        values: "0+1x130"
      - series: 'nova_kms_calls_total{job="nova-kms",instance="b",method="novakms.v1.OwnerService/DisableKey",code="UNAVAILABLE"}'
        values: "0+8x130"
      - series: 'nova_kms_calls_total{job="nova-kms",instance="b",method="novakms.v1.OwnerService/DisableKey",code="OK"}'
        values: "0+1x130"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 14m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 17m
        exp_samples:
          - { labels: '{alertname="NovaKmsServiceFailing",instance="a"}', value: 1 }

  - name: slow_signatures_among_many_derivations
    interval: 10s
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x130"
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x130"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="a",method="novakms.v1.KmsService/Derive",le="0.25"}'
        values: "0+1000x90"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="a",method="novakms.v1.KmsService/Derive",le="1.0"}'
        values: "0+1000x90"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="a",method="novakms.v1.KmsService/Derive",le="+Inf"}'
        values: "0+1000x90"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="a",method="novakms.v1.KeyService/Sign",le="0.25"}'
        values: "0+0x90"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="a",method="novakms.v1.KeyService/Sign",le="1.0"}'
        values: "0+1x90"
      - series: 'nova_kms_call_duration_seconds_bucket{job="nova-kms",instance="a",method="novakms.v1.KeyService/Sign",le="+Inf"}'
        values: "0+1x90"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="NovaKmsCallsSlow",instance="a"}', value: 1 }
