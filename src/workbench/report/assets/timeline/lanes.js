// The lanes of the timeline: clients first, then nodes, then services. Lengths are in pixels.

const AXIS = 22, GAP = 10, LABEL = 64;
const CLIENT_HEIGHT = 20, NODE_HEIGHT = stateKeys.size || data.nodes.length <= 5 ? 38 : 28;
// If the lanes need more, those without a part in the selection become thin, so that all are visible at once.
const LANES_HEIGHT = 400;
const THIN_LANES_HEIGHT_MIN = 80;
// Up to this number, the lanes of nodes and services never become thin.
const FEW_NODES = 8;

// After an indeterminate result, the next client takes the same lane.
/** @type {Lane[]} */
const lanes = [
  ...byLane.map((list) => ({ name: [...new Set(list.map((operation) => operation.client))].join(" "), operations: list })),
  ...[...data.nodes, ...data.services].map((name) => ({ name })),
];
const nodeLanes = lanes.slice(data.workers);
const laneOf = new Map(nodeLanes.map((lane) => [lane.name, lane]));
byClient.forEach((list, client) => laneOf.set(client, lanes[list[0].lane]));

/** @param {Lane} lane */
const middle = (lane) => lane.top + lane.height / 2;
/** @param {Lane} lane */
const fullHeight = (lane) => (lane.operations ? CLIENT_HEIGHT : NODE_HEIGHT);
/** @param {Iterable<Lane>} list */
const totalHeight = (list) => [...list].reduce((sum, lane) => sum + fullHeight(lane), 0);

const importantLanes = () => {
  const marked = [selected.operation, ...evidence.operations].filter(Boolean);
  const names = [
    data.opening?.node,
    selected.event === null ? null : describe(selected.event).who,
    ...marked.flatMap((operation) => [operation.client, data.nodes[operation.node]]),
    ...[selected.message, ...evidence.places.map(message)].flatMap((one) => [one?.src, one?.dest]),
  ];
  const named = names.map((name) => laneOf.get(name)).filter(Boolean);
  return new Set(nodeLanes.length <= FEW_NODES ? [...named, ...nodeLanes] : named);
};

// Gives each lane its `top` and `height`. Returns the height of the timeline.
const layOutLanes = () => {
  const fits = totalHeight(lanes) <= LANES_HEIGHT;
  $("timeline-lanes").hidden = fits;
  const tall = fits || view.tall ? new Set(lanes) : importantLanes();
  const thinHeight = Math.max(LANES_HEIGHT - totalHeight(tall), THIN_LANES_HEIGHT_MIN) / (lanes.length - tall.size);

  let top = AXIS;
  for (const lane of lanes) {
    if (lane === nodeLanes[0]) top += GAP;
    lane.top = top;
    lane.height = tall.has(lane) ? fullHeight(lane) : Math.min(thinHeight, fullHeight(lane));
    top += lane.height;
  }
  return Math.ceil(top) + 4;
};
