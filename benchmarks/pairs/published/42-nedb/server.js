// Sets whose elements are documents in NeDB.
const util = require("node:util");
const { serve } = require("../shared/web.js");

// These releases of NeDB call functions that Node.js has since removed.
util.isDate ??= util.types.isDate;
util.isRegExp ??= util.types.isRegExp;

const Datastore = require("nedb");

const db = new Datastore({ filename: "elements.db" });
const call = (method, ...args) => util.promisify(db[method]).apply(db, args);

async function application(method, [, set], body) {
  if (method === "GET") {
    const documents = await call("find", { set });
    return { elements: documents.map((document) => document.element) };
  }
  await call("insert", { set, element: body });
  return {};
}

call("loadDatabase").then(() => serve(application));
