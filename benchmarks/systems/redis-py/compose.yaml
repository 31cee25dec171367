name: redis-py

x-app: &app
  image: ${BASE:-debian:bookworm}
  working_dir: /app
  volumes: [./app:/app:ro, "${PACKAGES:?the directory of the installed library}:/packages:ro"]
  environment: {PYTHONPATH: "/packages:/app", PYTHONUNBUFFERED: "1"}
  restart: unless-stopped
  depends_on: {redis: {condition: service_healthy}}

services:
  redis:
    image: shop/redis:7
    command: redis-server --appendonly yes --appendfsync always
    healthcheck: {test: redis-cli ping | grep PONG, interval: 2s}
    restart: unless-stopped
  web: {<<: *app, command: "python3 web.py", expose: [8080]}
