name: orders

x-redis: &redis
  image: redis:7
  command: redis-server --appendonly yes --appendfsync always --protected-mode no --dir /data
  volumes: [/data]
  healthcheck: {test: redis-cli ping, interval: 1s}
  restart: unless-stopped

x-app: &app
  image: python:3.15-slim
  working_dir: /app
  volumes: [./app:/app:ro]
  restart: unless-stopped
  depends_on:
    db: {condition: service_healthy}
    queue: {condition: service_healthy}

services:
  db: *redis
  queue: *redis
  web: {<<: *app, command: python3 web.py, ports: ["8080:8080"]}
  worker: {<<: *app, command: python3 worker.py}
  tests: {<<: *app, command: sleep infinity}
