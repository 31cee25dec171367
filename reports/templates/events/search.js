// The search syntax. `harness/running/_timeline/search.py` describes it.
const literal = (text) => text.replace(/[.*+?^${}()|[\]\\]/g, "\\$&");
const isNumber = (text) => /^\d+$/.test(text);

function termPatterns(term) {
  const encoded = btoa(String.fromCharCode(...new TextEncoder().encode(term)));
  const [before, after] = [/^\d/.test(term) ? "(?<![0-9])" : "", /\d$/.test(term) ? "(?![0-9])" : ""];
  const plain = isNumber(term)
    ? new RegExp(`(?<![0-9a-f])(?<![0-9][.:])${term}(?![0-9a-f]|[.:][0-9])`, "g")
    : new RegExp(before + literal(term) + after, "gi");
  return [plain, new RegExp(literal(`"${encoded}"`), "g")];
}

function parseQuery(query) {
  return [...query.slice(0, 2000).matchAll(/(-?)(?:"([^"]+)"|(\S+))/g)].map(([, minus, phrase, word]) => {
    const split = phrase ? [phrase] : word.split("|").filter(Boolean);
    const choices = split.length ? split : [word];
    return { patterns: choices.flatMap(termPatterns), excluded: Boolean(minus), inLabels: !choices.some(isNumber) };
  });
}

function matchesQuery(terms, { text, reply, source, outcome }) {
  return terms.every(({ patterns, excluded, inLabels }) => {
    const has = (field) => field !== "" && patterns.some((pattern) => field.search(pattern) >= 0);
    return excluded !== (has(text) || has(reply) || (inLabels && (has(source) || has(outcome))));
  });
}

// Returns the text as nodes, with each match in a `mark` element.
function highlighted(text, terms) {
  const patterns = terms.filter((term) => !term.excluded).flatMap((term) => term.patterns);
  const found = patterns.flatMap((pattern) => [...text.matchAll(pattern)]).sort((a, b) => a.index - b.index);
  const parts = [];
  let done = 0;
  for (const { index, 0: match } of found) {
    if (index < done) continue;
    parts.push(text.slice(done, index), make("mark", { textContent: match }));
    done = index + match.length;
  }
  return [...parts, text.slice(done)];
}
