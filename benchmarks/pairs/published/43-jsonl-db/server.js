// Sets in a JsonlDB, which writes in the background and compresses its file from time to time.
const { setTimeout: sleep } = require("node:timers/promises");
const { JsonlDB } = require("@alcalzone/jsonl-db");
const { serve } = require("../shared/web.js");

const db = new JsonlDB("sets.jsonl", { autoCompress: { sizeFactor: 2, sizeFactorMinimumSize: 100 } });

// After a crash, the file stays locked until the old lock has become stale.
async function open() {
  for (;;) {
    try {
      return await db.open();
    } catch (error) {
      if (!error.message.includes("Failed to lock")) throw error;
      await sleep(1000);
    }
  }
}

function application(method, [, set], body) {
  const elements = db.get(set) ?? [];
  if (method === "GET") return { elements };
  db.set(set, [...elements, body]);
  return {};
}

open().then(() => serve(application));
