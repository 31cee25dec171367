// JSON files in the working directory that are replaced atomically.
"use strict";

const { randomUUID } = require("node:crypto");
const fs = require("node:fs/promises");

async function syncDirectory() {
  try {
    const directory = await fs.open(".", "r");
    await directory.sync();
    await directory.close();
  } catch (error) {
    console.error(`cannot sync the directory: ${error.message}`);
    process.exit(1);
  }
}

async function load(name, fallback) {
  try {
    return JSON.parse(await fs.readFile(name, "utf8"));
  } catch (error) {
    if (error.code === "ENOENT") return fallback;
    throw error;
  }
}

async function save(name, value) {
  const temporary = `${randomUUID()}.tmp`;
  const file = await fs.open(temporary, "wx");
  try {
    await file.writeFile(JSON.stringify(value));
    await file.sync();
  } finally {
    await file.close();
  }
  await fs.rename(temporary, name);
  await syncDirectory();
}

async function prepare() {
  for (const name of await fs.readdir(".")) {
    if (name.endsWith(".tmp")) await fs.unlink(name);
  }
  await syncDirectory();
}

module.exports = { load, prepare, save };
