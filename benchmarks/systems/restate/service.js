#!/usr/bin/env node
// A service with one handler, which records a step and returns.
const restate = require("@restatedev/restate-sdk");

const work = restate.service({ name: "work", handlers: { run: async (context) => context.run("step", () => 1) } });
restate.serve({ services: [work], port: 9080 });
