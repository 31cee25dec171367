// The node's copy of all flags, in one file that is replaced atomically.
"use strict";

const fs = require("node:fs");

const FILE = "flags.json";

function sync(path) {
  const descriptor = fs.openSync(path, "r");
  fs.fsyncSync(descriptor);
  fs.closeSync(descriptor);
}

class Store {
  constructor() {
    const exists = fs.existsSync(FILE);
    this.save(exists ? JSON.parse(fs.readFileSync(FILE, "utf8")) : { revision: 0, flags: {} });
  }

  save(document) {
    try {
      fs.writeFileSync(`${FILE}.new`, JSON.stringify(document));
      sync(`${FILE}.new`);
      fs.renameSync(`${FILE}.new`, FILE);
      sync(".");
    } catch (error) {
      console.error(`cannot save the flags: ${error.message}`);
      process.exit(1);
    }
    this.document = document;
  }
}

module.exports = { Store };
