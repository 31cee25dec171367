// A key-value store over HTTP: the first node has the data, and the others forward requests to it.
// node server.js ADDRESS PORT FIRST-ADDRESS LOG-FILE

const fs = require("node:fs");
const http = require("node:http");

const [address, port, first, file] = process.argv.slice(2);
const values = new Map();
let log;

if (address === first) {
  const saved = fs.existsSync(file) ? fs.readFileSync(file, "utf8") : "";
  for (const line of saved.split("\n")) {
    const [key, value, end] = line.split(" ");
    if (end) values.set(key, value); // skip records truncated by a crash
  }
  log = fs.openSync(file, "a");
}

function forward(request, response) {
  const there = http.request({ host: first, port, path: request.url, method: request.method, headers: request.headers });
  there.on("response", (answer) => {
    response.writeHead(answer.statusCode, answer.headers);
    answer.pipe(response);
  });
  there.on("error", (problem) => response.writeHead(502).end(String(problem)));
  request.pipe(there);
}

async function answer(request, response) {
  const key = request.url.slice("/kv/".length);
  if (request.method === "GET") {
    response.writeHead(values.has(key) ? 200 : 404).end(values.get(key));
    return;
  }
  let value = "";
  for await (const part of request) value += part;
  fs.appendFileSync(log, `\n${key} ${value} .`);
  fs.fsyncSync(log); // To plant a bug, remove this line: a power loss then loses acknowledged writes.
  values.set(key, value);
  response.writeHead(200).end();
}

http.createServer(log === undefined ? forward : answer).listen(port, address);
