# SPDX-License-Identifier: Apache-2.0
# The alerts with the labels of prometheus.yml. Run with: tools/check monitoring
rule_files:
  - alerts.yml
evaluation_interval: 30s
tests:

  # The new node waits, serves beside the old node, and serves alone. Then it crashes.
  - name: upgrade
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="y:8000",kms_host="y",kms_slot="a"}'
        values: "1x40"
      - series: 'nova_kms_serving{job="nova-kms",instance="z:8001",kms_host="z",kms_slot="b"}'
        values: "1x40"
      - series: 'up{job="nova-kms",instance="x:8000",kms_host="x",kms_slot="a"}'
        values: "1x15 0x25"
      - series: 'up{job="nova-kms",instance="x:8001",kms_host="x",kms_slot="b"}'
        values: "0x2 1x17 0x20"
      - series: 'nova_kms_serving{job="nova-kms",instance="x:8000",kms_host="x",kms_slot="a"}'
        values: "1x10 0x4 stale"
      - series: 'nova_kms_operator{job="nova-kms",instance="x:8000",kms_host="x",kms_slot="a"}'
        values: "1x10 0x4 stale"
      - series: 'nova_kms_serving{job="nova-kms",instance="x:8001",kms_host="x",kms_slot="b"}'
        values: "_x3 0x4 1x12 stale"
    promql_expr_test:
      - expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])'
        eval_time: 20m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 22m
        exp_samples:
          - { labels: '{alertname="NovaKmsDown",instance="x:8000"}', value: 1 }

  # The supervisor replaces the node once, and fails the second time.
  - name: restart
    interval: 1m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="y:8000",kms_host="y",kms_slot="a"}'
        values: "1x40"
      - series: 'nova_kms_serving{job="nova-kms",instance="z:8001",kms_host="z",kms_slot="b"}'
        values: "1x40"
      - series: 'nova_supervisor_paused'
        values: "0x40"
      - series: 'up{job="nova-kms",instance="x:8000",kms_host="x",kms_slot="a"}'
        values: "0x40"
      - series: 'up{job="nova-kms",instance="x:8001",kms_host="x",kms_slot="b"}'
        values: "1x2 0 0 1x35"
      - series: 'nova_kms_serving{job="nova-kms",instance="x:8001",kms_host="x",kms_slot="b"}'
        values: "1x2 stale _ 0 0 1x3 0x20"
    promql_expr_test:
      - expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])'
        eval_time: 14m
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 17m
        exp_samples:
          - { labels: '{alertname="NovaKmsNotServing",instance="x:8001"}', value: 1 }

  - name: NovaKmsSupervisorSilent
    interval: 1m
    input_series:
      - series: 'nova_supervisor_check_timestamp_seconds{job="kms-supervisor"}'
        values: "0+60x5 _x40"
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing",alertname=~"NovaKmsSupervisor.*"})'
        eval_time: 19m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing",alertname=~"NovaKmsSupervisor.*"})'
        eval_time: 22m
        exp_samples:
          - { labels: '{alertname="NovaKmsSupervisorSilent"}', value: 1 }

  - name: NovaKmsSupervisorPages
    interval: 1m
    input_series:
      - series: 'nova_supervisor_page{job="kms-supervisor",reason="no-secret"}'
        values: "0x4 1x20"
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing",alertname=~"NovaKmsSupervisor.*"})'
        eval_time: 6m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing",alertname=~"NovaKmsSupervisor.*"})'
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="NovaKmsSupervisorPages"}', value: 1 }

  - name: NovaKmsSupervisorStuck
    interval: 1m
    input_series:
      - series: 'nova_supervisor_repairing{job="kms-supervisor"}'
        values: "1x12 0 1x30"
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing",alertname=~"NovaKmsSupervisor.*"})'
        eval_time: 28m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing",alertname=~"NovaKmsSupervisor.*"})'
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="NovaKmsSupervisorStuck"}', value: 1 }

  - name: NovaKmsSupervisorGasLow
    interval: 1m
    input_series:
      - series: 'nova_supervisor_affordable_replacements{job="kms-supervisor"}'
        values: "20x20 19x30"
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing",alertname=~"NovaKmsSupervisor.*"})'
        eval_time: 35m
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing",alertname=~"NovaKmsSupervisor.*"})'
        eval_time: 37m
        exp_samples:
          - { labels: '{alertname="NovaKmsSupervisorGasLow"}', value: 1 }

  - name: a_supervisor_does_not_delay_the_page_for_an_outage
    interval: 1m
    input_series:
      - series: 'nova_supervisor_paused'
        values: "0x10"
      - series: 'nova_kms_serving{job="nova-kms",instance="x:8000",kms_host="x",kms_slot="a"}'
        values: "1x2 0x8"
      - series: 'nova_kms_serving{job="nova-kms",instance="y:8000",kms_host="y",kms_slot="a"}'
        values: "1x2 0x8"
      - series: 'nova_kms_serving{job="nova-kms",instance="z:8000",kms_host="z",kms_slot="a"}'
        values: "1x2 0x8"
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples:
          - { labels: '{alertname="NovaKmsNotServing"}', value: 3 }
