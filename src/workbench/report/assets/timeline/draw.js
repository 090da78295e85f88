// Draws the timeline: operations as bars, messages as lines, and lines of stderr as marks.

// Maximum number of messages that are drawn. If there are more, only their number is shown.
const DRAWN_MAX = 1500;
// Maximum number of messages in view for which each has a label.
const LABELLED_MAX = 40;
const TEXT_HEIGHT = 14, CALLOUT_WIDTH_MIN = 60, CALLOUT_WIDTH_MAX = 420;
// Browsers draw nothing on a canvas that is higher.
const CANVAS_HEIGHT_MAX = 32000;

const canvas = /** @type {HTMLCanvasElement} */ ($("timeline-canvas"));
const pen = canvas.getContext("2d");
/** @type {Record<string, string>} */
const colours = {};
let width = 0, height = 0;
/** @param {number} at */
const x = (at) => LABEL + ((at - view.from) / (view.to - view.from)) * (width - LABEL);
/** @param {number} pixel */
const timeAt = (pixel) => view.from + ((pixel - LABEL) / (width - LABEL)) * (view.to - view.from);

const readColours = () => {
  const style = getComputedStyle(canvas);
  for (const name of ["paper", "ink", "faint", "rule", "ok", "fail", "info", "select", "stderr"]) {
    colours[name] = style.getPropertyValue("--" + name).trim();
  }
};

/** @param {string} colour @param {number} alpha @param {Rectangle} rectangle */
const fill = (colour, alpha, ...rectangle) => {
  pen.fillStyle = colour;
  pen.globalAlpha = alpha;
  pen.fillRect(...rectangle);
  pen.globalAlpha = 1;
};

/** @param {Point[]} points */
const stroke = (...points) => {
  pen.beginPath();
  points.forEach((point) => pen.lineTo(...point));
  pen.stroke();
};

// Labels are drawn last. A callout has a frame and stands beside its item, or else in a row nearby. The label of a band moves
// along it to a free place. Another label is left out if its place is taken.
/** @type {Box[]} */
let callouts = [];
/** @type {Box[]} */
let labels = [];
// The bars of the operations. A callout avoids them if it can.
/** @type {Box[]} */
let bars = [];

/** @param {string} text @param {number} pixels */
const shortenedTo = (text, pixels) => {
  let length = Math.min(text.length, 80);
  while (length > 1 && pen.measureText(cut(text, length)).width > pixels) length--;
  return cut(text, length);
};

// Returns the possible places of a callout, the best first.
/** @param {Box} callout @param {Box[]} taken */
const placesOfCallout = ({ text, left, right, y }, taken) => {
  const row = taken.filter((other) => Math.abs(other.y - y) <= TEXT_HEIGHT);
  const start = Math.max(LABEL, ...row.map((other) => other.right).filter((edge) => edge <= left));
  const end = Math.min(width, ...row.map((other) => other.left).filter((edge) => edge >= right));

  /** @param {number} room @param {number} y @param {(length: number) => number} startOf */
  const box = (room, y, startOf) => {
    const short = shortenedTo(text, Math.min(room, CALLOUT_WIDTH_MAX) - 8), length = pen.measureText(short).width + 8;
    return { text: short, left: startOf(length), right: startOf(length) + length, y };
  };
  const beside = [box(end - right - 10, y, () => right + 5), box(left - start - 10, y, (length) => left - 5 - length)]
    .filter((box) => box.text === text || box.right - box.left >= CALLOUT_WIDTH_MIN)
    .sort((a, b) => b.text.length - a.text.length);
  const nearby = [-1, 1, -2, 2].map((rows) =>
    box(width - LABEL, y + rows * (TEXT_HEIGHT + 4), (length) => clamp((left + right - length) / 2, LABEL, width - length)));
  return [...beside, ...nearby].filter((box) => box.left >= LABEL && box.right <= width && box.y > AXIS && box.y < height - 7);
};

// Returns the possible places of a label, the best first. Only the label of a band has a right edge.
/** @param {Box} label @param {Box[]} taken */
const placesOfLabel = ({ text, left, right, y }, taken) => {
  const length = pen.measureText(text).width + 4, starts = [left];
  if (right !== undefined) {
    const edges = taken.filter((other) => Math.abs(other.y - y) <= TEXT_HEIGHT).map((other) => other.right + 4);
    starts.push(...edges.filter((edge) => edge > left && edge + length <= right).sort((a, b) => a - b));
    if (right - left < length) starts.push(right - length);
  }
  return starts.map((start) => ({ left: start, right: start + length, y })).filter((box) => box.left >= LABEL && box.right <= width + 4);
};

const drawLabels = () => {
  const taken = [...callouts];
  /** @param {Box} box @param {Box[]} others */
  const overlaps = (box, others) => others.filter((other) =>
    box.left < other.right && other.left < box.right && Math.abs(box.y - other.y) < TEXT_HEIGHT + 1).length;
  /** @param {Box} box */
  const isFree = (box) => !overlaps(box, taken);

  for (const callout of callouts) {
    const places = placesOfCallout(callout, taken);
    const box = places.filter(isFree).sort((a, b) => overlaps(a, bars) - overlaps(b, bars))[0] ?? places[0];
    if (!box) continue;
    taken.push(box);

    /** @type {Rectangle} */
    const frame = [box.left, box.y - TEXT_HEIGHT / 2 - 1, box.right - box.left, TEXT_HEIGHT + 2];
    fill(colours.paper, 1, ...frame);
    pen.strokeStyle = pen.fillStyle = callout.colour;
    pen.lineWidth = 1;
    pen.strokeRect(...frame);
    pen.fillText(box.text, box.left + 4, box.y + 1);
  }

  for (const label of labels) {
    const box = placesOfLabel(label, taken).find(isFree);
    if (!box) continue;
    taken.push(box);
    const { text, colour, hasBackground } = label, { left, y } = box;
    if (hasBackground) fill(colours.paper, 0.75, left - 2, y - TEXT_HEIGHT / 2, box.right - left, TEXT_HEIGHT);
    pen.fillStyle = colour;
    pen.fillText(text, left, y + 1);
  }
};

const drawLanes = () => {
  for (const lane of lanes) {
    const isFaulty = lane.name === data.opening?.node;
    if (lane.height > 4) fill(colours.rule, 1, LABEL, lane.top + lane.height - 0.5, width - LABEL, 0.5);
    if (isFaulty) fill(colours.fail, 1, 0, lane.top + 3, LABEL - 8, lane.height - 6);
    if (lane.height < 10) continue;
    pen.fillStyle = isFaulty ? colours.paper : lane.operations ? colours.faint : colours.ink;
    pen.fillText(cut(lane.name, 10), 4, middle(lane) + 1, LABEL - 8);
  }
};

const drawAxis = () => {
  const rough = Math.max((view.to - view.from) / Math.max(2, (width - LABEL) / 90), data.lines ? 1000 : 1);
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = [1, 2, 5, 10].map((times) => times * power).find((step) => step >= rough);
  const digits = clamp(Math.ceil(6 - Math.log10(step)), 0, 6);
  for (let at = Math.ceil(view.from / step) * step; at <= view.to; at += step) {
    fill(colours.faint, 1, x(at), AXIS - 4, 1, 4);
    labels.push({ text: seconds(at, digits), left: x(at) + 3, y: AXIS / 2 - 1, colour: colours.faint });
  }
};

// Returns a line for each arrival of a message. A message that did not arrive has a line to the lane of its receiver.
/** @param {Message} one @returns {Point[][]} */
const segmentsOf = (one) => {
  const src = laneOf.get(one.src), dest = laneOf.get(one.dest);
  if (!src || !dest) return [];
  const ends = one.received.length ? one.received.map(x) : [x(one.at) + 12];
  return ends.map((end) => [[x(one.at), middle(src)], [end, middle(dest)]]);
};

/** @param {Message} one @param {number} alpha */
const drawMessage = (one, alpha = 1) => {
  const isStrong = alpha === 1;
  const arrived = one.received.length > 0;
  const colour = arrived ? (isStrong ? colours.select : colours.faint) : colours.fail;
  for (const [start, [endX, endY]] of segmentsOf(one)) {
    pen.strokeStyle = colour;
    pen.globalAlpha = alpha;
    pen.lineWidth = isStrong ? 1.6 : 0.8;
    pen.setLineDash(arrived ? [] : [3, 3]);
    stroke(start, [endX, endY]);
    pen.setLineDash([]);

    if (arrived && isStrong) {
      const angle = Math.atan2(endY - start[1], endX - start[0]);
      /** @param {number} turn @returns {Point} */
      const wing = (turn) => [endX - 7 * Math.cos(angle + turn), endY - 7 * Math.sin(angle + turn)];
      stroke(wing(0.45), [endX, endY], wing(-0.45));
    } else if (one.dropped && !arrived) {
      stroke([endX - 4, endY - 4], [endX + 4, endY + 4]);
      stroke([endX + 4, endY - 4], [endX - 4, endY + 4]);
    }
  }
  pen.globalAlpha = 1;
};

/** @param {Message} one */
const callOutMessage = (one) => {
  drawMessage(one);
  const [, [endX, y] = []] = segmentsOf(one).at(-1) ?? [];
  if (!(endX >= LABEL && x(one.at) <= width)) return;
  const text = one.route + " " + one.type + (one.dropped && !one.received.length ? ": dropped" : "");
  callouts.push({ text, left: x(one.at) - 2, right: endX + 2, y, colour: one.received.length ? colours.select : colours.fail });
};

// Returns the number of messages in view.
const drawMessages = () => {
  const inView = placesDuring(view), count = inView.length;
  for (const place of count <= DRAWN_MAX ? inView : []) {
    const one = message(place), lane = laneOf.get(one.src);
    // Many lines would hide the selection, so they are paler.
    drawMessage(one, clamp(width / 8 / count, 0.08, 0.5));
    if (count <= LABELLED_MAX && lane && !clientOf(one)) {
      labels.push({ text: cut(one.type, 24), left: x(one.at) + 4, y: middle(lane), colour: colours.faint });
    }
  }

  selected.places.slice(0, DRAWN_MAX).forEach((place) => drawMessage(message(place)));
  const places = new Set(selected.message ? [selected.message.place, ...evidence.places] : evidence.places);
  places.forEach((place) => callOutMessage(message(place)));
  return count;
};

/** @param {Operation} operation */
const barOf = (operation) => {
  const lane = lanes[operation.lane], left = x(operation.invoked), size = Math.max(lane.height * 0.7, 1);
  return { left, right: Math.max(x(operation.completed), left + 3), top: middle(lane) - size / 2, size };
};

// Only a wrong operation is red: a correct node may also let an operation fail.
/** @param {Operation} operation */
const barColour = ({ index, type }) => (wrong.has(index) ? colours.fail : type === "fail" ? colours.faint : colours[type]);

/** @param {Lane} lane */
const drawOperations = (lane) => {
  const list = lane.operations;
  let drawnTo = -Infinity;
  for (let place = lowerBound(list, view.from, (operation) => operation.completed); list[place]?.invoked <= view.to; place++) {
    const operation = list[place], { left, right, top, size } = barOf(operation);
    // Skip bars that cover only pixels of earlier bars.
    if (right < drawnTo + 1 && operation.type === "ok" && !wrong.has(operation.index)) continue;
    drawnTo = right;
    fill(barColour(operation), 0.9, left, top, right - left, size);
    // A gap separates a bar from the next one of its client.
    if (right - left > 4) fill(colours.paper, 1, right - 1, top, 1, size);
    bars.push({ left, right, y: middle(lane) });

    const inside = Math.min(right, width) - Math.max(left, LABEL) - 6;
    const after = Math.min(list[place + 1] ? x(list[place + 1].invoked) : width, width) - right - 6;
    if (Math.max(inside, after) < 36 || lane.height < TEXT_HEIGHT || isCalledOut(operation)) continue;
    // The lane's name starts with its first client, so only later clients need a name here.
    const client = operation.client === list[0].client ? "" : operation.client + ": ";
    const text = cut(client + operationText(operation), Math.floor(Math.max(inside, after) / 6.5));
    if (inside > after) labels.push({ text, left: Math.max(left, LABEL) + 3, y: middle(lane), colour: colours.paper });
    else labels.push({ text, left: right + 3, y: middle(lane), colour: colours.ink });
  }
};

/** @param {Operation} operation */
const isCalledOut = (operation) => operation === selected.operation || evidence.operations.includes(operation);

/** @param {Operation} operation */
const callOutOperation = (operation) => {
  const { left, right, top, size } = barOf(operation), isWrong = wrong.has(operation.index);
  if (right < LABEL || left > width) return;
  const colour = isWrong ? colours.fail : colours.select;
  fill(barColour(operation), 1, left, top, right - left, size);
  pen.strokeStyle = operation === selected.operation ? colours.select : colour;
  pen.lineWidth = 2;
  pen.strokeRect(left - 2, top - 2, right - left + 4, size + 4);

  const node = operation.node === null ? "" : data.nodes[operation.node] + ": ";
  const text = (isWrong ? "wrong, " : "") + node + cut(requestText(operation), 28) + " → " + resultText(operation);
  callouts.push({ text, left: left - 2, right: right + 2, y: top + size / 2, colour });
};

/** @param {number[]} list @param {string} name */
const drawTexts = (list, name) => {
  const lane = laneOf.get(name), timeOf = (/** @type {number} */ event) => events.times[event];
  // At most one mark per pixel.
  for (let place = lowerBound(list, view.from, timeOf); timeOf(list[place]) <= view.to; ) {
    const left = x(timeOf(list[place])), size = Math.min(5, lane.height / 2);
    fill(colours.stderr, 1, left - 1, lane.top + lane.height - size - 1, 3, size);
    place = Math.max(place + 1, lowerBound(list, timeAt(left + 1), timeOf));
  }
};

const drawSelectedEvent = () => {
  if (selected.event === null) return;
  const left = x(events.times[selected.event]);
  fill(colours.select, 0.5, left, AXIS - 4, 1, height);

  const { who, text } = describe(selected.event), lane = laneOf.get(who);
  if (isText(selected.event) && lane && left >= LABEL && left <= width) {
    callouts.unshift({ text: text.trim(), left, right: left, y: middle(lane), colour: colours.select });
  }
};

/** @param {number} messages */
const noteText = (messages) => {
  const faults = faultsInView();
  const names = faults.slice(0, 3).map((fault) =>
    cut(faultText(fault), 48) + " (" + seconds(fault.from) + (fault.to === null ? " on)" : " to " + seconds(fault.to) + ")"));
  if (faults.length > 3) names.push("and " + (faults.length - 3) + " more");

  const count = counted(messages, "message") + " in view" + (messages > DRAWN_MAX ? ": zoom in to see them" : "");
  return [messageLines.length && count, names.length && "faults: " + names.join(", ")].filter(Boolean).join("; ");
};

const draw = () => {
  height = layOutLanes();
  canvas.style.height = height + "px";
  width = canvas.parentElement.clientWidth;
  const scale = Math.min(window.devicePixelRatio || 1, CANVAS_HEIGHT_MAX / height);
  canvas.width = width * scale;
  canvas.height = height * scale;
  pen.setTransform(scale, 0, 0, scale, 0, 0);
  pen.font = "11px system-ui, sans-serif";
  pen.textBaseline = "middle";
  callouts = [];
  labels = [];
  bars = [];
  drawLanes();

  pen.save();
  pen.beginPath();
  pen.rect(LABEL - 3, 0, width, height);
  pen.clip();
  drawAxis();
  drawFaults();
  states.forEach(drawState);
  textsByNode.forEach(drawTexts);
  const messages = drawMessages();
  lanes.slice(0, data.workers).forEach(drawOperations);
  new Set([selected.operation, ...evidence.operations].filter(Boolean)).forEach(callOutOperation);
  drawSelectedEvent();
  drawLabels();
  pen.restore();

  $("timeline-note").replaceChildren(...withWholeTimes(noteText(messages)));
  const sides = faultsInView().slice(0, 3).flatMap(sidesOf).map(({ lane, text }) => ({ text: lane.name + " " + text }));
  canvas.setAttribute("aria-description", [...callouts, ...sides].map(({ text }) => cut(text, 200)).join("; "));
};
