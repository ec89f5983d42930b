# SPDX-License-Identifier: Apache-2.0
# For the Nova platform (docs/platform/monitoring.md).
# Add this to your Prometheus configuration. Use one job for each cluster, with a name that begins with nova-kms.
# Replace kms.example by your app's domain, in the URLs and in the first relabeling rule.
global:
  scrape_interval: 10s
  evaluation_interval: 10s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: nova-kms
    scheme: https
    follow_redirects: false
    sample_limit: 10000
    # Each node lists all members of the registry. At least one of these nodes must be running.
    http_sd_configs:
      - url: https://384.kms.example/metrics/targets
        follow_redirects: false
      - url: https://385.kms.example/metrics/targets
        follow_redirects: false
    # The list passes through the node's host, which could alter it. These rules limit what Prometheus
    # requests to /metrics on hosts of your domain.
    relabel_configs:
      - source_labels: [__address__]
        regex: '[a-z0-9-]+\.kms\.example:443'
        action: keep
      - regex: __address__|__scrape_interval__|__scrape_timeout__
        action: labelkeep
      - { target_label: __scheme__, replacement: https }
      - { target_label: __metrics_path__, replacement: /metrics }
      - { target_label: job, replacement: nova-kms }
