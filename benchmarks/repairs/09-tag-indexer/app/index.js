// Stands in for the search engine: a set of terms for each document.
const { serve } = require("./web");

const documents = new Map();

serve({
  "POST /documents": (id, { term }) => {
    if (!documents.has(id)) documents.set(id, new Set());
    documents.get(id).add(term);
    return { ok: true };
  },
  "GET /documents": (id) => [...(documents.get(id) ?? [])],
});
