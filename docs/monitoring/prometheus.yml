# SPDX-License-Identifier: Apache-2.0
# Add this to your Prometheus configuration, with your hosts' addresses. Upgrades and restarts need no change.
# Use one job for each cluster, with a name that begins with nova-kms.
global:
  scrape_interval: 10s
  evaluation_interval: 10s

rule_files:
  - alerts.yml

scrape_configs:
  # Scrapes both slots of each host. One slot is usually free, which the alerts expect.
  - job_name: nova-kms
    follow_redirects: false
    sample_limit: 10000
    static_configs:
      - targets: &hosts [host-1.example, host-2.example, host-3.example]
        labels: { kms_slot: a, __port: "8000" }
      - targets: *hosts
        labels: { kms_slot: b, __port: "8001" }
    relabel_configs:
      - { source_labels: [__address__], target_label: kms_host }
      - { source_labels: [__address__, __port], separator: ":", target_label: __address__ }

  - job_name: kms-supervisor
    static_configs:
      - targets: ["127.0.0.1:9750"]
