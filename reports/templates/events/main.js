// The timeline's filters and its list. Only the rows around the scroll position exist as elements.
const [ROWS, MARGIN_ROWS, JUMPS_MAX] = [240, 40, 2000];

class EventList {
  constructor(panel, entries) {
    const find = (selector) => panel.querySelector(selector);
    Object.assign(this, {
      panel, entries, list: find(".entries"), canvas: find("canvas"), search: find("[type=search]"),
      errors: find(".only-errors"), tally: find(".tally"), kinds: new Set(), nodes: new Set(), here: -1,
    });
    this.chips = [...this.addChips(find(".kinds"), entries.kinds, this.kinds), ...this.addChips(find(".nodes"), entries.nodes, this.nodes)];
    this.addJumps(find("select"));
    panel.hidden = false;
    this.search.oninput = () => {
      delete panel.dataset.ready;
      clearTimeout(this.typing);
      this.typing = setTimeout(() => this.change(), 150);
    };
    this.errors.onchange = () => this.change();
    find(".reset").onclick = () => this.ask(new URLSearchParams(), true);
    this.list.onscroll = () => this.scrolled();
    this.canvas.onclick = ({ offsetX }) => this.jump(firstNotBelow(entries.times, overviewTime(this.canvas, entries.range, offsetX)));
    new ResizeObserver(() => this.repaint()).observe(panel);
    new MutationObserver(() => this.repaint()).observe(document.documentElement, { attributeFilter: ["data-theme"] });
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => this.repaint());
    this.filter();
  }

  // Adds a toggle per name. If none is pressed, everything is shown.
  addChips(group, names, chosen) {
    return names.slice(0, 200).map((name) => {
      const chip = button("", name, () => {
        if (!chosen.delete(name)) chosen.add(name);
        this.change();
      });
      group.append(chip);
      return () => { chip.ariaPressed = String(chosen.has(name)); };
    });
  }

  addJumps(select) {
    const { entries } = this;
    select.append(new Option("a fault or violation", ""));
    for (let at = 0; at < entries.count && select.length < JUMPS_MAX; at += 1) {
      if (!["violation", "fault", "phase"].includes(entries.kind(at))) continue;
      const { source, text } = entries.words(at);
      select.append(new Option(`${(entries.times[at] / 1e9).toFixed(3)} s ${source} ${text.slice(0, 80)}`, at));
    }
    select.onchange = () => select.value && this.jump(Number(select.value));
  }

  // Applies the filters. A search starts at its first match; otherwise the list stays at the selected entry.
  filter() {
    const { entries, kinds, nodes } = this;
    this.terms = parseQuery(this.search.value);
    const { shown, matches } = entries.select({ kinds, nodes, terms: this.terms, errors: this.errors.checked });
    this.shown = shown;
    this.tally.textContent = `${matches.toLocaleString("en")} of ${entries.count.toLocaleString("en")} entries match.`;
    this.chips.forEach((update) => update());
    this.render(firstNotBelow(shown, this.here >= 0 ? this.here : this.terms.length ? 0 : firstNotBelow(entries.times, 0)), this.here >= 0 ? 120 : 0);
    this.repaint();
    this.panel.dataset.ready = "true";
  }

  change() {
    if (this.search.value !== this.query) this.here = -1;
    this.query = this.search.value;
    this.filter();
    this.remember();
  }

  jump(at) {
    this.here = Math.min(at, this.entries.count - 1);
    this.render(firstNotBelow(this.shown, this.here), 120);
    this.remember();
  }

  // Creates the rows around the position `centre` in `shown`, and scrolls that row to `offset` pixels below the top.
  render(centre, offset) {
    const { list, shown } = this;
    this.first = Math.max(Math.min(centre - ROWS / 2, shown.length - ROWS), 0);
    list.replaceChildren(...shown.slice(this.first, this.first + ROWS).map((at) => this.row(at)));
    list.scrollTop = (list.children[Math.min(centre, shown.length - 1) - this.first]?.offsetTop ?? 0) - offset;
  }

  // Returns the positions of the first and the last visible row among the elements.
  visible() {
    const { children, scrollTop, clientHeight } = this.list;
    const bottoms = Array.from(children, (row) => row.offsetTop + row.offsetHeight);
    return [scrollTop + 1, scrollTop + clientHeight].map((y) => Math.min(firstNotBelow(bottoms, y), children.length - 1));
  }

  scrolled() {
    const { list, first, shown } = this;
    const [top, bottom] = this.visible();
    if ((top < MARGIN_ROWS && first > 0) || (bottom > ROWS - MARGIN_ROWS && first + ROWS < shown.length)) {
      this.render(first + top, list.children[top].offsetTop - list.scrollTop);
    }
    this.paint();
  }

  repaint() {
    this.image = overviewImage(this.canvas, this.entries, this.shown);
    this.paint();
  }

  paint() {
    const { times, range } = this.entries;
    paintOverview(this.canvas, this.image, range, this.visible().map((row) => times[this.shown[this.first + row]] ?? range[0]));
  }

  row(at) {
    const { entries, terms } = this;
    const [time, kind, peer, { source, text, reply, outcome }] = [entries.times[at], entries.kind(at), entries.peer(at), entries.words(at)];
    const node = kind === "fault" ? "" : entries.node(at);
    const when = button("plain", time === Infinity ? "no time" : (time / 1e9).toFixed(4), () => this.ask(new URLSearchParams(), true, at));
    const who = make("div", { className: "who" });
    who.append(make("b", { textContent: peer ? `${node} → ${peer} ` : `${node || kind} ` }));
    const connection = kind === "exchange" && source.match(/#\d+$/)?.[0];
    const follow = () => this.ask(new URLSearchParams({ find: connection }), true, at);
    who.append(connection ? button("plain", source.replace("port ", ":"), follow) : make("span", { className: "quiet", textContent: source }));
    const what = make("div", { className: "what" });
    const lines = (reply ? [text, `⇒ ${reply}`] : [text]).map((line) => {
      const paragraph = make("p", {});
      paragraph.append(...highlighted(line, terms));
      return paragraph;
    });
    const ending = make("span", { className: "outcome", textContent: outcome && ` ${outcome}` });
    const isShort = (reply || text).length < 90;
    if (isShort) lines.at(-1).append(ending);
    what.append(...lines, ...(isShort ? [] : [ending]));
    const classes = ["entry", `is-${kind}`, entries.isError(at) && "error", at === this.here && "here", terms.length && "open"];
    const row = make("div", { className: classes.filter(Boolean).join(" ") });
    what.onclick = () => getSelection().isCollapsed && row.classList.toggle("open");
    row.append(when, who, what);
    return row;
  }

  // The URL fragment stores the filters and the selected time, so that a link restores the view.
  remember(isStep = false) {
    const time = this.entries.times[this.here];
    const fields = {
      find: this.search.value, kinds: [...this.kinds].join(), nodes: [...this.nodes].join(),
      errors: this.errors.checked ? "1" : "", at: Number.isFinite(time) ? (time / 1e9).toFixed(6) : "",
    };
    const address = `#${new URLSearchParams(Object.entries(fields).filter(([name, value]) => value || name === "find"))}`;
    history[isStep ? "pushState" : "replaceState"](null, "", address);
  }

  // Shows the view that `asked` describes. With `isStep`, the browser's back button returns to the previous view.
  ask(asked, isStep = false, at = undefined) {
    const time = parseFloat(asked.get("at")) * 1e9;
    this.query = this.search.value = asked.get("find") ?? "";
    this.errors.checked = asked.has("errors");
    for (const name of ["kinds", "nodes"]) {
      this[name].clear();
      for (const one of asked.get(name)?.split(",") ?? []) this[name].add(one);
    }
    this.here = at ?? (Number.isNaN(time) ? -1 : Math.min(firstNotBelow(this.entries.times, time - 500), this.entries.count - 1));
    this.filter();
    if (isStep) this.remember(true);
  }

  follow() {
    const asked = new URLSearchParams(location.hash.slice(1));
    if (!["at", "find", "kinds", "nodes", "errors"].some((name) => asked.has(name))) return;
    this.ask(asked);
    this.panel.scrollIntoView();
  }
}

(async () => {
  if (!globalThis.DecompressionStream) return;
  const [{ head }, ops] = await Promise.all([unpack(document.getElementById("events-block")), operationsRead]);
  const view = new EventList(document.getElementById("events-panel"), new Entries(head, ops));
  addEventListener("hashchange", () => view.follow());
  // A link to the current address causes no event.
  document.addEventListener("click", ({ target }) => target.closest("a")?.hash === location.hash && view.follow());
  view.follow();
})();
