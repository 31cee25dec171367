// Turns events into updates of the search index.
const { call, serve } = require("./web");

const REMEMBERED = 10000;
const seen = new Set();

function remember(id) {
  seen.add(id);
  if (seen.size > REMEMBERED) seen.delete(seen.values().next().value);
}

async function handle(_, event) {
  if (seen.has(event.id)) return { ok: true };
  remember(event.id);
  try {
    await call("POST", `http://index:8080/documents/${event.photo}`, { term: event.tag }, 2000);
  } catch (error) {
    console.log(`cannot index ${event.id}: ${error.message}`);
    throw error;
  }
  return { ok: true };
}

serve({ "POST /events": handle });
