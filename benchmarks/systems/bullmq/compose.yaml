name: bullmq

x-app: &app
  image: shop/psp:dev
  working_dir: /app
  volumes: [./app:/app:ro, "${PACKAGES:?the directory of the installed library}:/packages:ro"]
  environment: {NODE_PATH: /packages/node_modules}
  restart: unless-stopped
  depends_on: {redis: {condition: service_healthy}}

services:
  redis:
    image: shop/redis:7
    command: redis-server --appendonly yes --appendfsync always
    healthcheck: {test: redis-cli ping | grep PONG, interval: 2s}
    restart: unless-stopped
  web: {<<: *app, command: "node web.js", expose: [8080]}
  worker: {<<: *app, command: "node worker.js"}
  tests:
    image: ${BASE:-debian:bookworm}
    working_dir: /app
    volumes: [../jobs:/app:ro]
    environment: {PATIENCE_S: "${PATIENCE_S:-100}"}
    command: python3 tests.py serve
