name: audit-trail
count: 1
command: ./server
restart: on-failure
environment: {SEGMENT_BYTES: 8192}
client:
  http:
    set:
      add: {request: "POST /tenants/{key}/events/{value}", done: [200]}
      read: {request: "GET /tenants/{key}/events", done: {200: body}}
claims: [{expect: set-final, workload: set}]
