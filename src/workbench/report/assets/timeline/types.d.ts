// The types that the scripts of this folder share. Times are in microseconds, and lengths in pixels.

interface Operation {
  index: number;
  client: string;
  lane: number;
  node: number | null;
  invoked: number;
  completed: number;
  type: string;
  f: string;
  request: unknown;
  final: boolean;
  result: unknown;
}

interface Fault {
  kind: string;
  target: string;
  nodes: number[];
  /** The links of a partition. */
  cuts: [senders: number[], receivers: number[]][];
  from: number;
  to: number | null;
}

/** Where the test went wrong. */
interface Moment {
  operation: number | null;
  message: number | null;
  node: string | null;
  at: number;
}

/** What the page shows first. */
interface Opening {
  operation: number | null;
  /** What is wrong with that operation. */
  reason: string | null;
  operations: number[];
  messages: number[];
  node: string | null;
  moment: Moment;
  /** The messages of each operation of the first error. */
  calls: { operation: number; title: string; lines: string[]; messages: number[] }[];
  from: number;
  to: number;
}

interface PageData {
  from: number;
  to: number;
  workers: number;
  nodes: string[];
  services: string[];
  faults: Fault[];
  offending: number[];
  /** The kinds of operations whose values are unique. */
  once: string[];
  /** The line of each event of a history without times. */
  lines: number[] | null;
  opening: Opening | null;
}

/** The values of one key of a node, each with the event that set it. */
interface Changes {
  events: number[];
  values: (string | null)[];
}

interface Lane {
  name: string;
  /** Only the lane of clients has operations. */
  operations?: Operation[];
  top?: number;
  height?: number;
}

interface Span {
  from: number;
  to: number;
}

/** All that the reader can choose. An empty text chooses nothing. */
interface View extends Span {
  /** The address of the selected item, such as `op=17`. */
  selection: string;
  /** Which hundred of the selection's messages the details show, from 1. */
  sheet: number;
  /** The selection whose events are listed. It stays while the reader selects their rows. */
  only: string;
  /** The other filters of the events. */
  find: string;
  node: string;
  kind: string;
  /** The filters of the operations. */
  show: string;
  with: string;
  /** The page of the operations, from 1. With 0, it is the page of the selection. */
  page: number;
  /** The key of the states that colours the lanes. */
  colour: string;
  /** Whether all lanes have their full height. */
  tall: boolean;
  /** The id of the part of the page to which a link has led. */
  at: string;
}

interface Selected {
  address: string;
  operation: Operation | null;
  message: Message | null;
  event: number | null;
  places: number[];
  related: Set<number>;
}

/** A text on the canvas. */
interface Box {
  text?: string;
  left: number;
  right?: number;
  y: number;
  colour?: string;
  hasBackground?: boolean;
}

type Point = [x: number, y: number];
type Rectangle = [x: number, y: number, width: number, height: number];

interface JSON {
  /** Only some browsers have it. */
  rawJSON?(text: string): unknown;
}
