# Miniflux has no OpenAPI description. This one covers its users, with two of their fields.
openapi: 3.0.0
info: {title: Miniflux, version: "2"}
paths:
  /v1/users:
    post:
      requestBody:
        content:
          application/json:
            schema:
              type: object
              required: [username, password]
              properties: {username: {type: string}, password: {type: string}}
      responses: {"201": {description: Created}}
  /v1/users/{id}:
    get:
      responses: {"200": {description: Found}}
    put:
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties: {stylesheet: {type: string}, custom_js: {type: string}}
      responses: {"201": {description: Updated}}
