// The entries of the timeline in order of time: those of `reports/events.py`, merged with the clients' operations.
class Entries {
  constructor(head, ops) {
    Object.assign(this, { head, ops, count: head.kind.length + ops.count });
    // A negative place is the complement of an operation's row. Lines without a time come last.
    this.places = new Int32Array(this.count);
    this.times = new Float64Array(this.count);
    for (let [at, place, row] = [0, 0, 0]; at < this.count; at += 1) {
      const time = (head.micros[place] ?? Infinity) * 1000;
      const isOperation = row < ops.count && ops.start[row] < time;
      this.times[at] = isOperation ? ops.start[row] : time;
      this.places[at] = isOperation ? ~row++ : place++;
    }
    const timed = firstNotBelow(this.times, Infinity);
    this.range = timed ? [this.times[0], Math.max(this.times[timed - 1], this.times[0] + 1e6)] : [0, 1e9];
    const others = head.kind.flatMap((kind, place) => (head.kinds[kind] === "fault" ? [] : [head.node[place], head.peer[place]]));
    this.nodes = [...new Set([...head.nodes, ...others])].filter(Boolean);
    this.kinds = head.kinds.filter((name, kind) => head.kind.includes(kind) || (name === "operation" && ops.count));
  }

  kind(at) { return this.places[at] < 0 ? "operation" : this.head.kinds[this.head.kind[this.places[at]]]; }
  node(at) { return this.places[at] < 0 ? this.ops.node(~this.places[at]) : this.head.node[this.places[at]]; }
  peer(at) { return this.places[at] < 0 ? "" : this.head.peer[this.places[at]]; }

  isError(at) {
    const place = this.places[at];
    return place < 0 ? !["ok", "refused"].includes(this.ops.outcomeOf(~place)) : this.head.error[place] > 0;
  }

  words(at) {
    const { head, ops } = this;
    const [place, row] = [this.places[at], ~this.places[at]];
    if (place >= 0) return { source: head.source[place], text: head.text[place], reply: head.reply[place], outcome: head.outcome[place] };
    const [asked, answered] = [ops.asked(row), ops.answered(row)];
    return {
      source: `process ${ops.process(row)}`,
      text: [ops.f(row), ops.key[row] && ops.keyOf(row), asked].filter(Boolean).join(" "),
      reply: answered === asked ? "" : answered,
      outcome: OUTCOMES[ops.outcomeOf(row)] + (ops.open(row) ? "" : ` after ${duration(ops.end[row] - ops.start[row])}`),
    };
  }

  // Returns the entries that pass the filters, and how many of them match. Faults and violations are landmarks: only
  // the filter by kind hides them.
  select({ kinds, nodes, terms, errors }) {
    const shown = [];
    let matches = 0;
    for (let at = 0; at < this.count; at += 1) {
      const kind = this.kind(at);
      if (kinds.size && !kinds.has(kind)) continue;
      const isMatch = (!nodes.size || nodes.has(this.node(at)) || nodes.has(this.peer(at)))
        && (!errors || this.isError(at)) && (!terms.length || matchesQuery(terms, this.words(at)));
      matches += isMatch;
      if (isMatch || kind === "fault" || kind === "violation") shown.push(at);
    }
    return { shown, matches };
  }
}
