// Sets in memory, with a write-ahead log and checkpoints. Requests that arrive together share one sync.
"use strict";

const crypto = require("node:crypto");
const fs = require("node:fs");
const http = require("node:http");

const BAD = process.env.TWIN === "bad";
const CHECKPOINT_BYTES = 8 << 20;
const HEADER_BYTES = 8; // the length and the checksum of the payload

const sets = new Map();
let waiting = [];

function checksum(payload) {
  return crypto.createHash("sha1").update(payload).digest().readUInt32LE(0);
}

function encode(key, element) {
  const payload = Buffer.from(JSON.stringify({ key, element }));
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32LE(payload.length, 0);
  header.writeUInt32LE(checksum(payload), 4);
  return Buffer.concat([header, payload]);
}

function apply({ key, element }) {
  if (!sets.has(key)) sets.set(key, new Set());
  sets.get(key).add(element);
}

// Applies the records of a file up to the first damaged one, and returns their size.
function replay(path) {
  const bytes = fs.existsSync(path) ? fs.readFileSync(path) : Buffer.alloc(0);
  let offset = 0;
  while (offset + HEADER_BYTES <= bytes.length) {
    const end = offset + HEADER_BYTES + bytes.readUInt32LE(offset);
    const payload = bytes.subarray(offset + HEADER_BYTES, end);
    if (end > bytes.length || checksum(payload) !== bytes.readUInt32LE(offset + 4)) break;
    apply(JSON.parse(payload));
    offset = end;
  }
  if (offset < bytes.length) console.log(`WARN ignoring the last ${bytes.length - offset} bytes of ${path}`);
  return offset;
}

function syncDirectory() {
  const directory = fs.openSync(".", "r");
  fs.fsyncSync(directory);
  fs.closeSync(directory);
}

// A crash may leave both the new checkpoint and the old log, which is harmless: adding is idempotent.
function checkpoint() {
  const file = fs.openSync("checkpoint.tmp", "w");
  for (const [key, elements] of sets) {
    fs.writeFileSync(file, Buffer.concat([...elements].map((element) => encode(key, element))));
  }
  fs.fsyncSync(file);
  fs.closeSync(file);
  fs.renameSync("checkpoint.tmp", "checkpoint");
  syncDirectory();
  fs.ftruncateSync(wal, 0);
  fs.fsyncSync(wal);
}

// An error of the disk ends the process.
function commit() {
  const batch = waiting;
  waiting = [];
  const durableBytes = fs.fstatSync(wal).size;
  try {
    fs.writeFileSync(wal, Buffer.concat(batch.map(({ key, element }) => encode(key, element))));
    fs.fsyncSync(wal);
  } catch (error) {
    // After a failed sync, the next start could read records that will never reach the disk.
    fs.ftruncateSync(wal, durableBytes);
    throw error;
  }
  for (const addition of batch) {
    apply(addition);
    addition.response.end();
  }
  if (durableBytes > CHECKPOINT_BYTES) checkpoint();
}

function handle(request, response) {
  const key = request.url.split("/").pop();
  if (request.method === "GET") {
    response.end(JSON.stringify([...(sets.get(key) ?? [])]));
    return;
  }
  const chunks = [];
  request.on("data", (chunk) => chunks.push(chunk));
  request.on("end", () => {
    waiting.push({ key, element: Buffer.concat(chunks).toString(), response });
    if (waiting.length === 1) setImmediate(commit);
  });
}

replay("checkpoint");
const intactBytes = replay("wal");
const wal = fs.openSync("wal", "a");
// The bug: new records follow the torn one, where the next replay stops.
if (!BAD) fs.ftruncateSync(wal, intactBytes);
fs.fsyncSync(wal);
syncDirectory();
http.createServer(handle).listen(Number(process.env.PORT), process.env.ADDRESS);
