#!/usr/bin/env node
// A node for Maelstrom: echo and broadcast.
//
// The first part has messages, calls, timers and services. Your code is in the second part.
// All code runs on one thread: other handlers and timers run only at an `await`.
// Stdout is for messages only: log with console.error.
"use strict";

// An error of the protocol (`messenger help errors`). If a handler throws it, it is the response.
class NodeError extends Error {
  constructor(code, text) {
    super(text);
    this.code = code;
  }
}

const node = {
  id: null, // "n1"
  ids: [], // all nodes
  peers: [], // all other nodes
  nextReplyId: 0,
  // A random start: after a restart, a late response to the killed process must not match a new call.
  nextCallId: 2 ** 20 + Math.floor(Math.random() * 2 ** 30),
  calls: new Map(), // msg_id: function that takes the response
  reported: new Map(), // key of the state: its last value as JSON

  // Reports the changed values to the test: node.state({ role: "leader", term: 3 }). See `messenger logs --at`.
  state(fields) {
    const texts = Object.entries(fields).map(([key, value]) => [key, asJson(value)]);
    const changed = texts.filter(([key, text]) => node.reported.get(key) !== text);
    if (changed.length) console.error("state!", changed.map((field) => field.join("=")).join(" "));
    for (const [key, text] of changed) node.reported.set(key, text);
  },

  // Fails the test if any node reports another value for the key. See `messenger help agree`.
  agree(key, value) {
    console.error(`agree! ${String(key).split(": ").join(" ")}: ${canonical(value)}`);
  },
};

// Returns the same text for equal values, in any order of their objects, Maps and Sets.
function canonical(value) {
  if (Array.isArray(value)) return `[${value.map(canonical)}]`;
  if (value instanceof Set) return `[${[...value].map(canonical).sort()}]`;
  if (!(value instanceof Object) || value.toJSON) return asJson(value);
  const fields = (value instanceof Map ? [...value] : Object.entries(value)).filter(([, item]) => item !== undefined);
  return `{${fields.map(([key, item]) => `${asJson(key)}:${canonical(item)}`).sort()}}`;
}

// Returns a Set as a JSON list, a Map as an object, and a value that JSON lacks as text.
function asJson(value) {
  const plain = (_, part) => (part instanceof Set ? [...part] : part instanceof Map ? Object.fromEntries(part) : part);
  try {
    return JSON.stringify(value ?? null, plain);
  } catch {
    return JSON.stringify(String(value));
  }
}

// Sends a message that gets no response.
function send(dest, body, src = node.id) {
  process.stdout.write(JSON.stringify({ src, dest, body }) + "\n");
}

// Sends the response, if the request has a msg_id.
function reply(request, body) {
  if (request.body.msg_id === undefined) return;
  send(request.src, { ...body, in_reply_to: request.body.msg_id, msg_id: node.nextReplyId++ }, request.dest);
  request.hasResponse = true;
}

// Sends a request and returns the body of its response. Throws a NodeError, with code 0 after the timeout.
async function call(dest, body, timeoutMs = 1000) {
  const msgId = node.nextCallId++;
  send(dest, { ...body, msg_id: msgId });

  const timedOut = { type: "error", code: 0, text: `no response from ${dest} within ${timeoutMs} ms` };
  let timer;
  const response = await new Promise((resolve) => {
    node.calls.set(msgId, resolve);
    timer = setTimeout(resolve, timeoutMs, timedOut).unref();
  });
  clearTimeout(timer);
  node.calls.delete(msgId);

  if (response.type === "error") throw new NodeError(response.code ?? 13, response.text);
  return response;
}

// Runs a function, which may be async. Logs its exception, and returns it as a NodeError.
async function spawn(task) {
  try {
    await task();
  } catch (error) {
    const isBug = !(error instanceof NodeError);
    console.error(isBug ? error : `error ${error.code}: ${error.message}`);
    return isBug ? new NodeError(13, String(error)) : error;
  }
}

// Spawns the function at this interval, once the node has its id. unref() lets the process exit when stdin ends.
function every(ms, task) {
  setInterval(() => node.id !== null && spawn(task), ms).unref();
}

function sleep(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms).unref());
}

// Returns a field of the request. A missing field is the sender's mistake.
function field(request, name) {
  if (request.body[name] === undefined) throw new NodeError(12, `${name} is missing`);
  return request.body[name];
}

// A client of lin-kv, seq-kv or lww-kv (`messenger help services`).
class Kv {
  constructor(service) {
    this.service = service;
  }

  // Returns the value, or the fallback if the key does not exist.
  async read(key, fallback = null) {
    try {
      return (await call(this.service, { type: "read", key })).value;
    } catch (error) {
      if (error.code !== 20) throw error;
      return fallback;
    }
  }

  async write(key, value) {
    await call(this.service, { type: "write", key, value });
  }

  // Replaces `from` by `to`, or returns false if the value is not `from`. A missing key is error 20 unless `create` is set.
  async cas(key, from, to, { create = false } = {}) {
    try {
      await call(this.service, { type: "cas", key, from, to, create_if_not_exists: create });
      return true;
    } catch (error) {
      if (error.code !== 22) throw error;
      return false;
    }
  }
}

function init(request) {
  const [id, ids] = [field(request, "node_id"), field(request, "node_ids")];
  if (node.id !== null && (node.id !== id || String(node.ids) !== String(ids))) {
    throw new NodeError(22, `this node is ${node.id} already`);
  }
  Object.assign(node, { id, ids, peers: ids.filter((other) => other !== id) });
  reply(request, { type: "init_ok" });
}

function dispatch(request) {
  const type = field(request, "type");
  if (type === "init") return init(request);
  if (node.id === null) throw new NodeError(11, "no init yet");
  if (!Object.hasOwn(handlers, type)) throw new NodeError(10, `${type} is not supported`);
  return handlers[type](request);
}

async function receive(line) {
  let request;
  try {
    request = JSON.parse(line);
    if (!(request.src && request.dest && request.body instanceof Object)) throw new Error("no src, dest or body");
  } catch (error) {
    console.error("not a message:", error.message);
    return;
  }
  if (node.id !== null && node.id !== request.dest) return;
  if (request.body.in_reply_to !== undefined) {
    node.calls.get(request.body.in_reply_to)?.(request.body); // a response can arrive late, or twice
    return;
  }
  const error = await spawn(() => dispatch(request));
  if (error && !request.hasResponse) reply(request, { type: "error", code: error.code, text: error.message });
}

// Unlike `require`, import() also works in a project with "type": "module".
import("node:readline").then((readline) => readline.createInterface({ input: process.stdin }).on("line", receive));

// ---- Your code ----
// handlers.TYPE handles the requests of that type. To wait for a call, make it `async`.

// Milliseconds between a failed call and its retry. With null each message is sent once, and a partition can drop it.
const RETRY_EVERY = null;

const messages = new Set();

const handlers = {
  echo(request) {
    reply(request, { type: "echo_ok", echo: field(request, "echo") });
  },

  // The test suggests neighbours. This node sends to all others instead.
  topology(request) {
    reply(request, { type: "topology_ok" });
  },

  // A client adds a message.
  broadcast(request) {
    const message = field(request, "message");
    messages.add(message);
    for (const peer of node.peers) spawn(() => gossip(peer, message));
    reply(request, { type: "broadcast_ok" });
  },

  // Another node forwards a message. This type is not part of Maelstrom's protocol: you can change it.
  gossip(request) {
    messages.add(field(request, "message"));
    reply(request, { type: "gossip_ok" });
  },

  read(request) {
    reply(request, { type: "read_ok", messages: [...messages] });
  },
};

async function gossip(peer, message) {
  for (;;) {
    try {
      return await call(peer, { type: "gossip", message });
    } catch (error) {
      if (RETRY_EVERY === null) throw error;
      await sleep(RETRY_EVERY);
    }
  }
}
