#!/usr/bin/env node
// A workload program: see `messenger help workload`. This one checks that each client reads its own last broadcast.
"use strict";

// Returns the next requests of one client. Random numbers have to come from the seed, which is a random integer itself.
/** @param {{seed: number, index: number, nodes: string[]}} call */
function generate({ seed, index }) {
  if (seed % 10 < 3) return { requests: [{ type: "read" }] };
  return { requests: [{ type: "broadcast", message: index }, { type: "read" }] };
}

// Returns the state after one operation, or why its response is wrong. After a timeout, the response is null.
/** @param {{state: any, client: string, request: any, response: any}} call */
function step({ state, client, request, response }) {
  const last = state ?? {};
  if (request.type === "broadcast" && response) last[client] = request.message;
  if (request.type === "read" && response && client in last && !response.messages?.includes(last[client])) {
    return { wrong: `${client} does not read its own message ${last[client]}` };
  }
  // Equal states need equal texts.
  return { state: Object.fromEntries(Object.entries(last).sort()) };
}

import("node:readline").then((readline) =>
  readline.createInterface({ input: process.stdin }).on("line", (line) => {
    const call = JSON.parse(line);
    console.log(JSON.stringify(call.type === "generate" ? generate(call) : step(call)));
  }),
);
