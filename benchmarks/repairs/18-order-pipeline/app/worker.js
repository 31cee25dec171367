// Books the orders in the inbox. One worker is active, and the others stand by.
"use strict";
const { setTimeout: sleep } = require("node:timers/promises");
const redis = require("./redis").client(process.argv[2]);

const BATCH_SIZE = 50;
const LEASE_MS = 1500;
const POLL_MS = 50;

const TAKE_LEASE = `
local owner = redis.call('GET', KEYS[1])
if owner and owner ~= ARGV[1] then return 0 end
redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
return 1`;

async function holdLease() {
  return (await redis("EVAL", TAKE_LEASE, 1, "active-worker", process.env.NAME, LEASE_MS)) === 1;
}

// Booking is idempotent, so a batch that was interrupted is simply done again.
async function bookBatch() {
  const jobs = await redis("LRANGE", "inbox", 0, BATCH_SIZE - 1);
  if (jobs.length === 0) return;
  for (const job of jobs) {
    const { city, id } = JSON.parse(job);
    await redis("SADD", `booked:${city}`, id);
  }
  await redis("LTRIM", "inbox", jobs.length, -1);
}

async function main() {
  for (;;) {
    try {
      if (await holdLease()) await bookBatch();
    } catch (error) {
      console.error(`the batch failed: ${error.message}`);
    }
    await sleep(POLL_MS);
  }
}

main();
