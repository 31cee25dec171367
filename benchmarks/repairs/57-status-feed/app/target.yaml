name: status-feed
restart: on-failure
command: ./feed {peers}
port: 8080
count: 3
peers: {each: "{address}", join: ","}
client:
  http:
    timeline:
      post: {request: "POST /users/{key}/posts", body: {post: "{value}"}, done: [200]}
      read: {request: "GET /users/{key}/posts", done: {200: body}}
claims: [{expect: no-lost-post, workload: timeline}]
