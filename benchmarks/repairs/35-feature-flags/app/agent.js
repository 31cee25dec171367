// Serves flags from a local copy, also while the control node is unreachable.
"use strict";

const { Store } = require("./store");
const { call, serve } = require("./web");

const store = new Store();

function getFlag(name) {
  return { value: store.document.flags[name] ?? null };
}

function setFlag(name, value) {
  return call("PUT", "control", `/flags/${name}`, value, 1500);
}

function install(_, document) {
  store.save(document);
}

serve({ "GET /flags": getFlag, "PUT /flags": setFlag, "PUT /document": install });
