# splitbrain run compose.yaml --nemesis kill,partition --interval 1s --time 20s
name: bank

services:
  db:
    image: redis:7
    command: redis-server --appendonly yes --appendfsync always --protected-mode no --dir /data
    volumes: [accounts:/data]
    healthcheck: {test: redis-cli ping, interval: 1s}

  bank:
    image: python:3.11-slim
    command: python3 /bank/server.py
    environment: [FIXED]
    ports: ["8080:8080"]
    volumes: [./bank:/bank:ro]
    restart: on-failure
    depends_on:
      db: {condition: service_healthy}

  customer:
    image: python:3.11-slim
    command: sleep infinity
    volumes: [./bank:/bank:ro]
    depends_on: [bank]

volumes:
  accounts:

x-splitbrain:
  spare: [customer]
  test:
    - {node: customer, command: python3 /bank/customer.py}
