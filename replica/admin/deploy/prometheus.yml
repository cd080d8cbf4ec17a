# A configuration of Prometheus for the cluster of docs/operate/deploy.md. Put alerts.yml and ca.crt beside it.
global:
  scrape_interval: 10s
  evaluation_interval: 10s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: counters # one job for each cluster
    scheme: https
    tls_config: {ca_file: ca.crt}
    metrics_path: /raft/metrics
    static_configs:
      - targets: ["10.0.0.1:8000", "10.0.0.2:8000", "10.0.0.3:8000"]
