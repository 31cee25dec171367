name: comment-mirrors
command: python3 comments.py
count: 3
leader: n1
client:
  http:
    set:
      add: {request: "POST /comments/{key}", body: {value: "{value}"}}
      read: {request: "GET /comments/{key}", done: {200: body}}
claims: [set-final]
