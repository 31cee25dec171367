// Shopping carts in memory, with a journal of all changes on disk.
"use strict";
const fs = require("node:fs");
const http = require("node:http");
const path = require("node:path");

const { ADDRESS, PORT, DATA } = process.env;
const JOURNAL = path.join(DATA, "carts.jsonl");
const carts = new Map();
let journal;

function fail(error) {
  console.error(`storage failed: ${error.message}`);
  process.exit(1);
}

function apply({ action, cart, item }) {
  if (!carts.has(cart)) carts.set(cart, new Set());
  if (action === "add") carts.get(cart).add(item);
  else carts.get(cart).delete(item);
}

function replay() {
  if (!fs.existsSync(JOURNAL)) return;
  for (const line of fs.readFileSync(JOURNAL, "utf8").split("\n").slice(0, -1)) {
    try {
      apply(JSON.parse(line));
    } catch {
      break;
    }
  }
}

function commit(change) {
  try {
    fs.appendFileSync(journal, JSON.stringify(change) + "\n");
    fs.fdatasyncSync(journal);
  } catch (error) {
    fail(error);
  }
  apply(change);
}

// Replaces the journal with one that has only the items that are still in a cart.
async function compact() {
  const lines = [];
  for (const [cart, items] of carts) {
    for (const item of items) lines.push(JSON.stringify({ action: "add", cart, item }) + "\n");
  }
  const file = await fs.promises.open(`${JOURNAL}.new`, "w");
  await file.writeFile(lines.join(""));
  await file.sync();
  await file.close();
  await fs.promises.rename(`${JOURNAL}.new`, JOURNAL);
  const directory = await fs.promises.open(DATA, "r");
  await directory.sync();
  await directory.close();
}

function addItem(cart, item) {
  commit({ action: "add", cart, item });
  return [200, item];
}

function removeItem(cart, item) {
  if (!carts.get(cart)?.has(item)) return [404, { error: "not in the cart" }];
  commit({ action: "remove", cart, item });
  return [200, item];
}

function route({ method, url }) {
  const [, cart, item] = url.match(/^\/carts\/(\d+)(?:\/items\/(\d+))?$/) ?? [];
  if (method === "GET" && cart && !item) return [200, [...(carts.get(cart) ?? [])]];
  if (method === "PUT" && item) return addItem(cart, Number(item));
  if (method === "DELETE" && item) return removeItem(cart, Number(item));
  return [400, { error: "bad request" }];
}

const server = http.createServer((request, response) => {
  const [status, value] = route(request);
  response.statusCode = status;
  response.end(JSON.stringify(value) + "\n");
});

// A short journal makes the next start quick.
async function shutDown() {
  console.log("shutting down");
  await compact();
  process.exit(0);
}

async function main() {
  replay();
  await compact();
  journal = fs.openSync(JOURNAL, "a");
  process.once("SIGTERM", () => shutDown().catch(fail));
  server.keepAliveTimeout = 120_000;
  server.listen(Number(PORT), ADDRESS);
}

main().catch(fail);
