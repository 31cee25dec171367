// The public API. A new tag is delivered to the indexer as an event.
const { randomUUID } = require("crypto");
const { setTimeout: sleep } = require("timers/promises");
const { call, serve } = require("./web");

async function tag(photo, { value }) {
  const event = { id: randomUUID().slice(0, 13), photo, tag: value };
  for (let attempt = 1; ; attempt++) {
    try {
      await call("POST", "http://indexer:8080/events", event, 400);
      return { ok: true };
    } catch (error) {
      console.log(`delivery of ${event.id} failed: ${error.message}`);
      if (attempt === 3) throw error;
      await sleep(50);
    }
  }
}

const tags = (photo) => call("GET", `http://index:8080/documents/${photo}`, undefined, 1000);

serve({ "POST /tags": tag, "GET /tags": tags });
