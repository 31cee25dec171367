// Accepts orders into the inbox, and lists those that the workers have booked.
"use strict";
const http = require("node:http");
const redis = require("./redis").client(process.argv[2]);

async function route({ method, url }) {
  const [, city, id] = url.match(/^\/cities\/(\d+)\/orders(?:\/(\d+))?$/) ?? [];
  if (method === "POST" && id) {
    await redis("RPUSH", "inbox", JSON.stringify({ city, id }));
    return [202, { id }];
  }
  if (method === "GET" && city && !id) return [200, (await redis("SMEMBERS", `booked:${city}`)).map(Number)];
  return [404, { error: "not found" }];
}

const server = http.createServer(async (request, response) => {
  const [status, value] = await route(request).catch((error) => [503, { error: error.message }]);
  response.statusCode = status;
  response.end(JSON.stringify(value) + "\n");
});
server.keepAliveTimeout = 120_000;
server.listen(Number(process.env.PORT), process.env.ADDRESS);
