// A durable queue in two files: a spool of messages, and a cursor that says how many were delivered.
"use strict";
const fs = require("node:fs");
const path = require("node:path");

const COMPACT_AFTER = 32;

function sync(file, flags, text) {
  const fd = fs.openSync(file, flags);
  if (text) fs.writeFileSync(fd, text);
  fs.fsyncSync(fd);
  fs.closeSync(fd);
}

function replace(file, text) {
  sync(`${file}.new`, "w", text);
  fs.renameSync(`${file}.new`, file);
  sync(path.dirname(file), "r");
}

function readRecords(file) {
  const records = [];
  if (!fs.existsSync(file)) return records;
  for (const line of fs.readFileSync(file, "utf8").split("\n").slice(0, -1)) {
    try {
      records.push(JSON.parse(line));
    } catch {
      break;
    }
  }
  return records;
}

const encode = (record) => JSON.stringify(record) + "\n";

class Queue {
  constructor(directory, name) {
    this.spoolFile = path.join(directory, `${name}.spool`);
    this.cursorFile = path.join(directory, `${name}.cursor`);
    this.cursor = readRecords(this.cursorFile)[0] ?? 0;
    this.pending = readRecords(this.spoolFile).slice(this.cursor);
    this.compact();
  }

  push(body) {
    const message = { body };
    sync(this.spoolFile, "a", encode(message));
    this.pending.push(message);
  }

  pop() {
    if (this.pending.length === 0) return null;
    const message = this.pending.shift();
    this.cursor += 1;
    replace(this.cursorFile, encode(this.cursor));
    if (this.cursor % COMPACT_AFTER === 0) this.compact();
    return message;
  }

  // Frees the space of the messages that were delivered.
  compact() {
    replace(this.spoolFile, this.pending.map(encode).join(""));
    this.cursor = 0;
    replace(this.cursorFile, encode(this.cursor));
  }
}

module.exports = { Queue };
