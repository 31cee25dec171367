# Prometheus scrapes itself every second, and accepts old samples. Each scrape must give a sample of its own.
name: prometheus
roles:
  server:
    command: prometheus --config.file {data}/prometheus.yml --storage.tsdb.path {data}/db --log.level warn
    port: 9090
    files:
      prometheus.yml: |
        global:
          scrape_interval: 1s
        storage:
          tsdb:
            out_of_order_time_window: 7d
        scrape_configs:
          - job_name: self
            static_configs:
              - targets: ["localhost:9090"]
  client: {idle: true}
ready: /-/ready
spare: [client]
test:
  - {name: load, command: "python3 {folder}/scrapes.py load", when: once}
  - {name: check, command: "python3 {folder}/scrapes.py check", when: final}
