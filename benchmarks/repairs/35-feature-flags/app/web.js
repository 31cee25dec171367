// JSON over HTTP.
"use strict";

const http = require("node:http");
const { json } = require("node:stream/consumers");

function call(method, host, path, body, timeout) {
  return new Promise((resolve, reject) => {
    const options = { method, host, path, port: 8080, agent: false, signal: AbortSignal.timeout(timeout) };
    const request = http.request(options, (response) => {
      response.resume();
      if (response.statusCode === 200) resolve();
      else reject(new Error(`${host} answered ${response.statusCode}`));
    });
    request.on("error", reject);
    request.end(JSON.stringify(body));
  });
}

// Answers `PUT /things/7` with the result of `routes["PUT /things"]("7", body)`.
function serve(routes) {
  async function dispatch(request) {
    const [, resource, name] = request.url.split("/");
    const route = routes[`${request.method} /${resource}`];
    if (!route) return [404, "not found"];
    const body = request.method === "GET" ? undefined : await json(request);
    return [200, (await route(name, body)) ?? null];
  }

  const server = http.createServer(async (request, response) => {
    const [status, result] = await dispatch(request).catch((error) => [500, error.message]);
    response.statusCode = status;
    response.end(JSON.stringify(result));
  });
  server.listen(8080, process.env.ADDRESS);
}

module.exports = { call, serve };
