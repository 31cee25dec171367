// Values in one file each, which write-file-atomic replaces.
const { open, readFile } = require("node:fs/promises");
const { promisify } = require("node:util");
const writeFileAtomic = promisify(require("write-file-atomic"));
const { serve } = require("../shared/web.js");

let last = Promise.resolve();

// Requests take turns, so that none reads a value that is not durable yet.
function inTurn(work) {
  const result = last.then(work);
  last = result.catch(() => {});
  return result;
}

// The library leaves it to its caller to make the rename durable.
async function syncDirectory() {
  await using directory = await open(".");
  await directory.sync();
}

async function read(file) {
  try {
    return { value: await readFile(file, "utf8") };
  } catch (error) {
    if (error.code === "ENOENT") return { value: null };
    throw error;
  }
}

async function write(file, value) {
  await writeFileAtomic(file, value);
  await syncDirectory().catch((error) => {
    console.error(`The directory cannot be synced: ${error}`);
    process.exit(1);
  });
  return {};
}

function application(method, [, key], body) {
  const file = `${Number(key)}.value`;
  return inTurn(() => (method === "GET" ? read(file) : write(file, body)));
}

syncDirectory().then(() => serve(application));
