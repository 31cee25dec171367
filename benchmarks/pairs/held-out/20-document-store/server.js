// A document store with a write-ahead log. A checkpoint freezes the log, and writes a snapshot in the background.
"use strict";
const crypto = require("crypto");
const fs = require("fs");
const http = require("http");

const BAD = process.env.TWIN === "bad";
const CHECKPOINT_RECORDS = 1000;
const CHECKPOINT_BYTES = 16 << 20;

const documents = new Map();
const directory = fs.openSync(".", "r");
let log;
let checkpointing = false;

// After a failed write, only a restart knows what is on the disk.
process.on("uncaughtException", (error) => {
  console.error(`FATAL ${error.message}`);
  process.exit(1);
});

const digest = (text) => crypto.createHash("md5").update(text).digest("hex");

function encode(record) {
  const text = JSON.stringify(record);
  return `${digest(text)}${text}\n`;
}

// Applies the records of a file, up to the first damaged one, and returns them.
function replay(path) {
  const lines = fs.existsSync(path) ? fs.readFileSync(path, "utf8").split("\n") : [];
  const records = [];
  for (const line of lines) {
    const text = line.slice(32);
    if (digest(text) !== line.slice(0, 32)) break;
    records.push(JSON.parse(text));
  }
  for (const [id, document] of records) documents.set(id, document);
  return records;
}

function beginLog(records) {
  const file = fs.openSync("wal.tmp", "w");
  const text = records.map(encode).join("");
  fs.writeFileSync(file, text);
  fs.fsyncSync(file);
  fs.renameSync("wal.tmp", "wal");
  fs.fsyncSync(directory);
  log = { file, records: records.length, bytes: text.length };
}

function freezeLog() {
  fs.closeSync(log.file);
  fs.renameSync("wal", "wal.frozen");
  fs.fsyncSync(directory);
  beginLog([]);
}

async function writeSnapshot() {
  checkpointing = true;
  const records = [...documents];
  const file = await fs.promises.open("snapshot.tmp", "w");
  for (const record of records) await file.writeFile(encode(record));
  await file.sync();
  await file.close();
  fs.renameSync("snapshot.tmp", "snapshot");
  fs.fsyncSync(directory);
  fs.unlinkSync("wal.frozen");
  fs.fsyncSync(directory);
  checkpointing = false;
  console.log(`INFO wrote a snapshot of ${records.length} documents`);
}

function checkpoint() {
  freezeLog();
  writeSnapshot();
}

function put(id, document) {
  const line = encode([id, document]);
  fs.writeFileSync(log.file, line);
  fs.fdatasyncSync(log.file);
  documents.set(id, document);
  log.records += 1;
  log.bytes += line.length;
  if (!checkpointing && (log.records >= CHECKPOINT_RECORDS || log.bytes >= CHECKPOINT_BYTES)) checkpoint();
}

function recover() {
  fs.fsyncSync(directory);
  replay("snapshot");
  replay("wal.frozen");
  beginLog(replay("wal"));
  if (fs.existsSync("wal.frozen")) {
    console.log("INFO repeating an interrupted checkpoint");
    if (BAD) checkpoint();
    else writeSnapshot();
  }
}

function handle(request, response) {
  const chunks = [];
  request.on("data", (chunk) => chunks.push(chunk));
  request.on("end", () => {
    const id = request.url.split("/").pop();
    if (request.method === "PUT") {
      put(id, Buffer.concat(chunks).toString());
      response.end();
    } else {
      response.statusCode = documents.has(id) ? 200 : 404;
      response.end(documents.get(id));
    }
  });
}

recover();
const server = http.createServer(handle);
server.keepAliveTimeout = 0;
server.listen(Number(process.env.PORT), process.env.ADDRESS);
