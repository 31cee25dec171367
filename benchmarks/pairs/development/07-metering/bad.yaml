roles:
  ledger:
    command: /usr/bin/python3 -B ledger.py
    port: 8080
    environment: {PYTHONPATH: "{folder}/../kit", TWIN: bad}
  collector:
    count: 2
    command: /usr/bin/python3 -B collector.py
    port: 8080
    environment: {PYTHONPATH: "{folder}/../kit"}
clients: [collector]
client:
  http:
    counter:
      add: {request: "POST /usage/{key}", body: "{value}", done: 200}
      read: {request: "GET /usage/{key}", done: {200: body}}
# The totals lag behind the collectors, but in the end they count each event once.
claims: [counter-final]
