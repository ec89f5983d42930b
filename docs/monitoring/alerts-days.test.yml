# SPDX-License-Identifier: Apache-2.0
# Like alerts.test.yml, for the alerts that wait for days. promtool evaluates every rule at every step, so these
# tests take longer steps.
rule_files:
  - alerts.yml
evaluation_interval: 10m
tests:

  - name: NovaKmsShareNotFetched
    interval: 5m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="c"}'
        values: "1x400"
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x400"
      - series: 'nova_kms_recovery_share_fetched{job="nova-kms",instance="a",number="1",name="Alice"}'
        values: "0x400"
      - series: 'nova_kms_recovery_share_fetched{job="nova-kms",instance="b",number="1",name="Alice"}'
        values: "0x400"
      - series: 'nova_kms_recovery_share_fetched{job="nova-kms",instance="a",number="2",name="Bob"}'
        values: "0x400"
      - series: 'nova_kms_recovery_share_fetched{job="nova-kms",instance="b",number="2",name="Bob"}'
        values: "0x100 1x300"
    promql_expr_test:
      - expr: 'count by (alertname, name) (ALERTS{alertstate="firing"})'
        eval_time: 23h
        exp_samples: []
      - expr: 'count by (alertname, name) (ALERTS{alertstate="firing"})'
        eval_time: 25h
        exp_samples:
          - { labels: '{alertname="NovaKmsShareNotFetched",name="Alice"}', value: 1 }

  - name: NovaKmsRotationStalled
    interval: 5m
    input_series:
      - series: 'nova_kms_serving{job="nova-kms",instance="a"}'
        values: "1x900"
      - series: 'nova_kms_serving{job="nova-kms",instance="b"}'
        values: "1x900"
      - series: 'nova_kms_rotation_pending_generation{job="nova-kms",instance="a"}'
        values: "1x900"
      - series: 'nova_kms_rotation_pending_generation{job="nova-kms",instance="b"}'
        values: "0x900"
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 71h
        exp_samples: []
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 73h
        exp_samples:
          - { labels: '{alertname="NovaKmsRotationStalled",instance="a"}', value: 1 }

  - name: NovaKmsSupervisorPaused
    interval: 1m
    input_series:
      - series: 'nova_supervisor_paused{job="kms-supervisor"}'
        values: "1x1500"
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing",alertname=~"NovaKmsSupervisor.*"})'
        eval_time: 23h
        exp_samples: []
      - expr: 'count by (alertname) (ALERTS{alertstate="firing",alertname=~"NovaKmsSupervisor.*"})'
        eval_time: 1441m
        exp_samples:
          - { labels: '{alertname="NovaKmsSupervisorPaused"}', value: 1 }
