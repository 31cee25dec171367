name: chat-server
count: 1
command: ./server
restart: on-failure
client:
  http:
    chat:
      send: {request: "POST /rooms/{key}/messages/{value}", done: [201]}
      read: {request: "GET /rooms/{key}/messages", done: {200: body}}
claims: [{expect: no-lost-message, workload: chat}]
