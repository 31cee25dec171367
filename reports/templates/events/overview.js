// The overview above the entries: a lane per node, with a tick per entry that passes the filters.
const [LANE, LANES_MAX, NAMES] = [13, 24, 84];

function overviewX(canvas, [from, to], time) {
  return NAMES + (Math.min(time, to) - from) / (to - from) * (canvas.clientWidth - NAMES - 4);
}

function overviewTime(canvas, [from, to], x) {
  return from + (x - NAMES) / (canvas.clientWidth - NAMES - 4) * (to - from);
}

// Returns the lanes as an image, so that scrolling only has to redraw the cursor.
function overviewImage(canvas, entries, shown) {
  const nodes = entries.nodes.slice(0, LANES_MAX);
  const [width, height, ratio] = [canvas.clientWidth, (nodes.length + 2.3) * LANE, devicePixelRatio];
  canvas.style.height = `${height}px`;
  const image = make("canvas", { width: Math.max(width * ratio, 1), height: height * ratio });
  const pen = image.getContext("2d");
  const colour = (name) => {
    canvas.style.color = `var(--${name})`;
    return getComputedStyle(canvas).color;
  };
  const [quiet, accent, fail, fault] = ["quiet", "accent", "fail", "inconclusive"].map(colour);
  const x = (time) => overviewX(canvas, entries.range, time);
  const box = (fill, alpha, ...edges) => Object.assign(pen, { fillStyle: fill, globalAlpha: alpha }).fillRect(...edges);
  const lanes = new Map(nodes.map((node, lane) => [node, lane + 1]));
  pen.scale(ratio, ratio);
  Object.assign(pen, { font: "10px sans-serif", fillStyle: quiet });
  ["faults", ...nodes].forEach((name, lane) => pen.fillText(name, 0, lane * LANE + 10, NAMES - 6));
  const step = [1, 2, 5, 10].map((times) => times * 10 ** Math.floor(Math.log10((entries.range[1] - entries.range[0]) / 8)))
    .find((size) => x(size) - x(0) > 60) ?? Infinity;
  for (let time = Math.ceil(entries.range[0] / step) * step; time <= entries.range[1]; time += step) {
    box(quiet, 0.2, x(time), 0, 1, height - LANE);
    pen.globalAlpha = 1;
    pen.fillText(`${+(time / 1e9).toFixed(4)} s`, Math.min(x(time) - 6, width - 28), height - 2);
  }
  for (const { from, to } of entries.ops.faults) box(fault, 0.5, x(from), 2, Math.max(x(to) - x(from), 2), LANE - 4);
  const drawn = new Set();
  for (const at of shown) {
    if (entries.times[at] === Infinity) break;
    const [left, lane, isError] = [Math.round(x(entries.times[at])), lanes.get(entries.node(at)), entries.isError(at)];
    const [kind, key] = [entries.kind(at), (left * 32 + lane) * 2 + isError];
    if (kind === "violation") box(fail, 1, left - 1, 0, 2, height - LANE);
    else if (lane && kind !== "fault" && !drawn.has(key)) box(isError ? fail : accent, isError ? 1 : 0.45, left, lane * LANE + 2, 1 + isError, LANE - 4);
    drawn.add(key);
  }
  canvas.style.color = "var(--text)";
  return image;
}

function paintOverview(canvas, image, range, [from, to]) {
  Object.assign(canvas, { width: image.width, height: image.height });
  const pen = canvas.getContext("2d");
  pen.drawImage(image, 0, 0);
  const [left, right] = [from, to].map((time) => overviewX(canvas, range, time) * devicePixelRatio);
  pen.strokeStyle = getComputedStyle(canvas).color;
  pen.strokeRect(left - 1, 0.5, right - left + 2, image.height - LANE * devicePixelRatio);
}
