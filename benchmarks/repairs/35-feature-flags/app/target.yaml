name: feature-flags
restart: on-failure
lists:
  agents: {nodes: [agent], each: "{address}", join: ","}
roles:
  control: {command: node control.js, port: 8080, environment: {AGENTS: "{lists.agents}"}}
  agent: {command: node agent.js, port: 8080, count: 2, after: [control]}
clients: [agent]
client:
  http:
    catalog:
      read: {request: "GET /flags/{key}", done: {200: body.value}}
      write: {request: "PUT /flags/{key}", body: "{value}", done: [200]}
claims:
  - {expect: monotonic-reads, workload: catalog}
  - {expect: converges, workload: catalog}
