// Wish lists, with one file for each user. The lists that were used last stay in memory.
"use strict";

const http = require("node:http");
const files = require("./files");

const CACHE_SIZE = Number(process.env.CACHE_SIZE);

class WishList {
  static async open(user) {
    const name = `user-${user}.json`;
    return new WishList(name, await files.load(name, []));
  }

  constructor(name, items) {
    this.name = name;
    this.items = items;
    this.queue = Promise.resolve();
  }

  add(item) {
    const done = this.queue.then(() => this.store(item));
    this.queue = done.catch(() => {});
    return done;
  }

  async store(item) {
    if (this.items.includes(item)) return;
    const items = [...this.items, item];
    await files.save(this.name, items);
    this.items = items;
  }
}

// A Map keeps the order of insertion, so its first key is the least recently used.
const cache = new Map();

function trimCache() {
  for (const user of cache.keys()) {
    if (cache.size <= CACHE_SIZE) break;
    cache.delete(user);
  }
}

async function withList(user, action) {
  const list = cache.get(user) ?? (await WishList.open(user));
  cache.delete(user);
  cache.set(user, list);
  trimCache();
  return action(list);
}

async function route(request) {
  const [, user, item] = request.url.match(/^\/users\/(\d+)\/wishes(?:\/(\d+))?$/) ?? [];
  if (request.method === "GET" && user && !item) {
    return [200, await withList(user, (list) => list.items)];
  }
  if (request.method === "PUT" && item) {
    await withList(user, (list) => list.add(Number(item)));
    return [200, "added"];
  }
  return [404, "not found"];
}

async function answer(request, response) {
  const [status, result] = await route(request).catch((error) => [500, error.message]);
  response.statusCode = status;
  response.end(JSON.stringify(result));
}

files.prepare().then(() => http.createServer(answer).listen(process.env.PORT, process.env.ADDRESS));
