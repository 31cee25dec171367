# One server that appends each element of a set to a file, and syncs it before it replies.
name: log
count: 1
port: 8080
command: python3 -IS {folder}/server.py {port} {data}/log
environment: {BUG: "${BUG:-}"}
client:
  http:
    set:
      add: {request: "POST /{key}", body: {value: "{value}"}, done: 200}
      read: {request: "GET /{key}", done: {200: body}}
claims: [set-full]
