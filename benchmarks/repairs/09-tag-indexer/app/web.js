// A small JSON-over-HTTP toolkit.
const http = require("http");

exports.call = (method, url, body, timeout) =>
  new Promise((resolve, reject) => {
    const data = body === undefined ? "" : JSON.stringify(body);
    const headers = { "Content-Length": Buffer.byteLength(data) };
    const request = http.request(url, { method, headers, agent: false, timeout }, (reply) => {
      let text = "";
      reply.on("data", (chunk) => (text += chunk)).on("error", reject);
      reply.on("end", () => (reply.statusCode === 200 ? resolve(JSON.parse(text)) : reject(new Error(`status ${reply.statusCode}`))));
    });
    request.on("timeout", () => request.destroy(new Error("timed out"))).on("error", reject).end(data);
  });

exports.serve = (routes) =>
  http
    .createServer((request, reply) => {
      let text = "";
      request.on("data", (chunk) => (text += chunk));
      request.on("end", async () => {
        const [, resource, name] = request.url.split("/");
        let status = 200, result;
        try {
          result = await routes[`${request.method} /${resource}`](name, text && JSON.parse(text));
        } catch (error) {
          [status, result] = [503, { error: error.message }];
        }
        const body = JSON.stringify(result ?? null);
        reply.writeHead(status, { "Content-Length": Buffer.byteLength(body) }).end(body);
      });
    })
    .listen(8080);
