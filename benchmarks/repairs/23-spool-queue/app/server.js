// Serves named queues over HTTP. Each message is delivered once.
"use strict";
const http = require("node:http");
const { Queue } = require("./queue");

const { ADDRESS, PORT, DATA } = process.env;
const queues = new Map();

function queue(name) {
  if (!queues.has(name)) queues.set(name, new Queue(DATA, `queue-${name}`));
  return queues.get(name);
}

function route({ method, url }) {
  const [, name, action, body] = url.match(/^\/queues\/(\d+)\/(push|pop)(?:\/(\d+))?$/) ?? [];
  if (method === "POST" && action === "push" && body) {
    queue(name).push(Number(body));
    return [201, {}];
  }
  if (method === "POST" && action === "pop") {
    const message = queue(name).pop();
    return message ? [200, { message: message.body }] : [404, { error: "the queue is empty" }];
  }
  return [400, { error: "bad request" }];
}

const server = http.createServer((request, response) => {
  try {
    const [status, value] = route(request);
    response.statusCode = status;
    response.end(JSON.stringify(value) + "\n");
  } catch (error) {
    console.error(`storage failed: ${error.message}`);
    process.exit(1);
  }
});
server.keepAliveTimeout = 120_000;
server.listen(Number(PORT), ADDRESS);
