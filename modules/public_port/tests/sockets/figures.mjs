// Measures sockets with real nodes, and fails if the ledger is wrong or a socket takes over 20 kB.
//
//   NODE_BIN=build/release/bin NODE_PATH=/usr/share/nodejs node figures.mjs [SCENE [CLIENTS]]
//
// All clients are in this one process, whose own delays are part of the times.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { Ledger } from "./ledger.mjs";
import { Plaza, many } from "./plaza.mjs";

const heartbeat = 60_000; // Spares this process the pings of idle clients.

function spread(times) {
  times.sort((a, b) => a - b);
  const at = (share) => times[Math.floor(share * (times.length - 1))]?.toFixed(1);
  return `p50 ${at(0.5)}, p99 ${at(0.99)}, max ${at(1)} ms (of ${times.length})`;
}

async function ledger(t, users = 2_000) {
  const plaza = await Plaza.start(t);
  const ledger = await Ledger.start(plaza, { users, every: 2_000 });
  for (const [i, signal] of ["SIGKILL", "SIGKILL", "SIGKILL", "SIGSTOP"].entries()) {
    await setTimeout(3_000);
    const { back, calls } = await ledger.through(() => plaza.cluster.kill(i % 3, signal));
    console.log(`${signal}: back after ${spread(back)}; longest calls ${spread(calls)}`);
    if (signal === "SIGKILL") plaza.cluster.startNode(i % 3);
    else plaza.cluster.kill(i % 3, "SIGCONT");
    await plaza.whole();
  }
  console.log(`${users} users, all once and in order:`, await ledger.check());
}

async function push(t, readers) {
  const plaza = await Plaza.start(t);
  const loops = await many(readers, async (i) => {
    const client = plaza.login(`u${i}`, { heartbeat, urls: plaza.urls[i % 3] });
    return (await client.subscribe("Crier", "hall"))[Symbol.asyncIterator]();
  });
  const stall = plaza.login("ann").actor("Stall", "ann");
  const delays = [];
  for (let i = 0; i < 100; ++i) {
    await setTimeout(50);
    const heard = Promise.all(loops.map((loop) => loop.next().then(() => performance.now())));
    await stall.say({ topic: "hall", text: "hello" });
    const answered = performance.now();
    for (const time of await heard) delays.push(time - answered);
  }
  console.log(`${readers} readers get an actor's message after its answer: ${spread(delays)}`);
}

async function memory(t, sockets, tls) {
  const plaza = await Plaza.start(t, { nodes: 1, tls });
  const status = () => readFileSync(`/proc/${plaza.cluster.pid(0)}/status`, "utf8");
  const kB = () => 1.024 * /RssAnon:\s*(\d+)/.exec(status())[1];
  const topic = plaza.login("ann").topic("Crier", "hall");
  await topic.said();
  const before = kB();
  const open = (i) => plaza.login(`u${i}`, { heartbeat }).subscribe("Crier", "hall");
  const subscriptions = await many(sockets, open);
  await topic.said();
  await Promise.all(subscriptions.map((messages) => messages[Symbol.asyncIterator]().next()));
  const each = (kB() - before) / sockets;
  console.log(`${sockets} subscribed sockets${tls ? " with TLS" : ""}: ${each.toFixed(1)} kB each`);
  assert.ok(tls || each <= 20);
}

const scenes = {
  ledger,
  idle: (t, readers = 3) => push(t, readers),
  crowd: (t, readers = 2_000) => push(t, readers),
  memory: (t, sockets = 15_000) => memory(t, sockets, false),
  tls: (t, sockets = 15_000) => memory(t, sockets, true),
};
const [chosen, clients] = process.argv.slice(2);
const ends = [];
const end = () => ends.splice(0).forEach((one) => one());
process.on("exit", end);
for (const name of chosen ? [chosen] : Object.keys(scenes)) {
  await scenes[name]({ after: (one) => ends.push(one) }, clients && Number(clients));
  end();
  await setTimeout(2_000); // The sockets close.
}
