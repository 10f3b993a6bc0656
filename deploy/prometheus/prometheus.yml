# Prometheus beside the brokers of docker-compose.yml. Each address behind the name broker is one broker, so that scaling them
# needs no change here. docs/operate/monitoring.md has the same for other places.
global:
  scrape_interval: 10s
  evaluation_interval: 10s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: waggle
    metrics_path: /metrics/prometheus
    dns_sd_configs:
      - names: [broker]
        type: A
        port: 6632
        refresh_interval: 10s
