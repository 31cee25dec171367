// Orders pass through a Bull queue. The role `worker` records them in Redis, and the role `web` serves the clients.
const Queue = require("bull");
const Redis = require("ioredis");
const { serve } = require("../shared/web.js");

const report = (error) => console.error(`Redis: ${error}`);
const queue = new Queue("orders", "redis://redis:6379").on("error", report);
const records = new Redis("redis://redis:6379").on("error", report);

// A job may run more than once, so recording it is idempotent.
async function record({ data: { city, order } }) {
  await records.sadd(`orders:${city}`, order);
}

async function application(method, [, city], order) {
  if (method === "GET") return { orders: await records.smembers(`orders:${city}`) };
  await queue.add({ city, order }, { attempts: 100, backoff: 1000, removeOnComplete: true });
  return {};
}

if (process.argv[2] === "worker") {
  queue.process(record);
} else {
  serve(application);
}
