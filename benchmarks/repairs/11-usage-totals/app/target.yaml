name: usage-totals
roles:
  feed: {command: python3 feed.py, port: 8080}
  billing: {command: python3 billing.py, port: 8080}
  worker: {command: python3 worker.py, after: [feed, billing]}
spare: {feed: [kill, power], billing: [kill, power]}
clients: [feed]
client:
  http:
    counter:
      add: {request: "POST /usage/{key}", body: {units: "{value}"}}
      read: {request: "GET /usage/{key}", done: {200: body}}
claims: [counter-final]
