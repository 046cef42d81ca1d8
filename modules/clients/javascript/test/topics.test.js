// Topics: readers get each message once and in order, whichever nodes die.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "troupe-client";
import { Cluster, needsNodes } from "./cluster.js";

test("a reader misses no message if its node is killed", needsNodes, async (t) => {
  const cluster = await Cluster.start(t, "troupe-chat-node");
  const reader = new Client(cluster.urls).topic("Guest", "lobby");
  const writer = new Client(cluster.urls.slice(1)).topic("Guest", "lobby");

  let published = 0;
  let done = false;
  const publish = async () => {
    while (!done) await writer.said({ who: "ann", text: String(++published) });
  };
  const publishing = publish();
  const numbers = [];
  let enough = Infinity;
  for await (const { method, params } of reader) {
    assert.deepEqual([method, params.who], ["said", "ann"]);
    numbers.push(Number(params.text));
    if (numbers.length === 20) {
      cluster.kill(0); // The reader is connected to the first node.
      enough = published + 20;
    }
    if (numbers.at(-1) > enough) break;
  }
  done = true;
  await publishing;
  assert.deepEqual(
    numbers,
    numbers.map((_, i) => numbers[0] + i),
  );
});

test("a reader continues after a message that it has seen", needsNodes, async (t) => {
  const cluster = await Cluster.start(t, "troupe-chat-node", { nodes: 1 });
  const client = new Client(cluster.urls);
  const texts = async (options) => {
    const found = [];
    for await (const { id, params } of client.topic("Guest", "lobby", options)) {
      found.push(params.text);
      if (params.text === "c") return { id, found };
      first ??= id;
    }
  };
  let first;
  const reading = texts();
  const lobby = client.topic("Guest", "lobby");
  while (first === undefined) await lobby.said({ text: "a" });
  for (const text of ["b", "c"]) await lobby.said({ text });
  const { found } = await reading;
  assert.deepEqual((await texts({ after: first })).found, found.slice(1));
});
