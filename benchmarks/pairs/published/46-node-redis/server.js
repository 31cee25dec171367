// Counters in database 1 of Redis, behind one client of node-redis with its default reconnection.
const { createClient } = require("redis");
const { serve } = require("../shared/web.js");

const client = createClient({ url: "redis://redis:6379/1" });
client.on("error", (error) => console.error(`Redis: ${error}`));

async function application(method, [, key], body) {
  const counter = `counters:${key}`;
  if (method === "GET") return { count: Number(await client.get(counter)) };
  return { count: await client.incrBy(counter, Number(body)) };
}

client.connect().then(() => serve(application));
