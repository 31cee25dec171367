// The violations, and the entries that the steps of their stories tell of.

// A violation without a duration is shown with this much time before it.
const LEAD_NS = 1e9;

class Story {
  // `violation` is described by `reports/operations.py`. Only the first few violations have steps.
  constructor(entries, violation, number, entry) {
    const { ops } = entries;
    const byEntry = (byEvent) => new Map(Object.entries(byEvent)
      .filter(([event]) => ops.event[ops.ofEvent(Number(event))] === Number(event))
      .map(([event, value]) => [entries.ofRow[ops.ofEvent(Number(event))], value]));
    Object.assign(this, violation, { entries, number, entry });
    this.proof = violation.rows.map((row) => entries.ofRow[row]);
    this.names = byEntry(violation.names);
    this.permitted = byEntry(violation.permitted);
    this.element = document.querySelector(`.story[data-violation="${number}"]`)
      ?? make("div", { className: "story" }, make("p", { className: "title" }, span("quiet", `Violation ${number}: `), violation.message));
    this.guilty = [...this.element.querySelectorAll(".guilty")].map((link) => link.dataset.fault);
    this.steps = [...this.element.querySelectorAll("li a")].map((link, place) => stepOf(entries, link, place + 1, this.proof));
    this.pinned = [entry, ...this.proof, ...this.steps.map((step) => step.entry)].filter((pinned) => pinned !== NONE);
  }

  // The step that shows the violation.
  get climax() {
    return this.steps.findLast((step) => this.permitted.has(step.entry)) ?? this.steps.findLast((step) => step.isTrouble);
  }

  get period() {
    const { entries, steps } = this;
    const operations = steps.map((step) => step.entry).filter((entry) => entries.row(entry) >= 0);
    const starts = (steps.length ? operations : this.proof).map((entry) => entries.start[entry]);
    const times = [...starts, ...(steps.length ? steps.map((step) => step.time) : [this.time])];
    const [first, last] = [times.reduce((a, b) => Math.min(a, b)), times.reduce((a, b) => Math.max(a, b))];
    const from = first < last ? first : last - LEAD_NS;
    const margin = (last - from) / 7;
    return [from - margin, last + margin];
  }
}

// A step has the time at which its entry began, arrived or ended. An answer is sent during its operation.
// Among such entries, its nodes, its words and the proof decide.
function stepOf(entries, link, number, proof) {
  const { micros, node, peer } = link.dataset;
  const time = micros * 1000;
  const words = new Set(link.querySelector(".what").textContent.match(WORD));
  const likeness = (entry) => {
    const shared = new Set(`${entries.words(entry).source} ${entries.line(entry)}`.match(WORD)?.filter((word) => words.has(word)));
    const isOperation = entries.row(entry) >= 0;
    const ends = isOperation ? [entries.node(entry), CLIENT] : entries.nodes(entry);
    const hasNodes = node ? [node, peer || node].every((end) => ends.includes(end)) : entries.kind(entry) === "fault";
    const isOfClient = isOperation && [node, peer].includes(CLIENT);
    return hasNodes ? 1 + shared.size + (isOfClient ? words.size : 0) + proof.includes(entry) : 0;
  };
  const { start, end, places } = entries;
  const likeliest = (isThen) => {
    let [entry, best] = [NONE, 0];
    for (let other = 0, stop = firstNotBelow(start, time + 1); other < stop; other += 1) {
      if (isThen(other) && likeness(other) > best) [entry, best] = [other, likeness(other)];
    }
    return entry;
  };
  const hasTime = (other) => start[other] === time || end[other] === time || (places[other] >= 0 && entries.arrival(other) === time);
  const isInProgress = (other) => entries.row(other) >= 0 && time <= end[other];
  const entry = likeliest((other) => hasTime(other) || (peer === CLIENT && isInProgress(other)));
  const fault = !node && entries.ops.faults.find(({ name }) => words.has(name));
  return { link, number, time, entry: fault ? entries.ofFault(fault) : entry, isTrouble: link.parentElement.matches(".troubled") };
}

class Stories {
  constructor(entries) {
    const { violations } = entries.ops;
    const numbers = violations.map((_, place) => place + 1);
    // The entries of the violations are in order of time.
    const inTime = numbers.toSorted((a, b) => violations[a - 1].time - violations[b - 1].time);
    Object.assign(this, { entries, violations, inTime, built: new Map() });
    this.overall = document.querySelector(".side .overall");
    this.leading = Number(this.overall.querySelector(".story")?.dataset.violation ?? 0);
    this.slot = this.overall.parentElement.appendChild(make("div", { hidden: true }));
    this.slot.append(...document.querySelectorAll(".violation .story"));
  }

  // Returns the story of a violation, counted from 1, or null.
  get(number) {
    const violation = this.violations[number - 1];
    if (violation && !this.built.has(number)) {
      const entry = this.entries.byKind.violation[this.inTime.indexOf(number)] ?? NONE;
      this.built.set(number, new Story(this.entries, violation, number, entry));
    }
    return this.built.get(number) ?? null;
  }

  numberOf(entry) { return this.inTime[this.entries.byKind.violation.indexOf(entry)]; }

  // Puts a story beside the timeline, and marks its current step.
  show(story, step) {
    const isOther = story !== null && story.number !== this.leading;
    this.overall.hidden = isOther;
    this.slot.hidden = !isOther;
    if (isOther && !story.element.isConnected) this.slot.append(story.element);
    for (const element of this.slot.children) element.hidden = element !== story?.element;
    for (const other of story?.steps ?? []) other.link.ariaCurrent = other === step ? "step" : null;
  }
}
