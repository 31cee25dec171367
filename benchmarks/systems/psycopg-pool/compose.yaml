name: psycopg-pool

x-app: &app
  image: ${BASE:-debian:bookworm}
  working_dir: /app
  volumes: [./app:/app:ro, "${PACKAGES:?the directory of the installed library}:/packages:ro"]
  environment: {PYTHONPATH: "/packages:/app", PYTHONUNBUFFERED: "1"}
  restart: unless-stopped
  depends_on: {db: {condition: service_healthy}}

services:
  db:
    image: shop/postgres:15
    environment: {POSTGRES_USER: app, POSTGRES_PASSWORD: app, POSTGRES_DB: app}
    healthcheck: {test: pg_isready -h 127.0.0.1 -U app, interval: 2s, retries: 30}
    restart: unless-stopped
  web: {<<: *app, command: "python3 web.py", expose: [8080]}
