// Orders all changes of flags, and publishes the result to the agents.
"use strict";

const { setTimeout: sleep } = require("node:timers/promises");
const { Store } = require("./store");
const { call, serve } = require("./web");

const PUBLISH_INTERVAL_MS = 100;
const PUBLISH_TIMEOUT_MS = 500;

const store = new Store();

function setFlag(name, value) {
  const { revision, flags } = store.document;
  store.save({ revision: revision + 1, flags: { ...flags, [name]: value } });
}

async function keepPublishing(agent) {
  let published = 0;
  for (;;) {
    await sleep(PUBLISH_INTERVAL_MS);
    const { document } = store;
    if (document.revision === published) continue;
    try {
      await call("PUT", agent, "/document", document, PUBLISH_TIMEOUT_MS);
      published = document.revision;
    } catch (error) {
      console.error(`cannot publish to ${agent}: ${error.message}`);
    }
  }
}

process.env.AGENTS.split(",").forEach(keepPublishing);
serve({ "PUT /flags": setFlag });
