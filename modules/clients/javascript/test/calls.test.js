// Client: calls take effect once, whichever nodes die, and errors say what went wrong.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { Client, TroupeError } from "troupe-client";
import { Cluster, needsNodes } from "./cluster.js";

test("a counter is exact although answers are lost and a node is killed", needsNodes, async (t) => {
  const cluster = await Cluster.start(t, "troupe-counter");
  let answers = 0;
  const losingFetch = async (url, init) => {
    const answer = await fetch(url, init);
    if (++answers % 10 === 0) throw new TypeError("the connection broke");
    return answer;
  };
  const client = new Client(cluster.urls, { fetch: losingFetch });
  const addUntilAfterKill = async (counter) => {
    for (let sum = 1, last = Infinity; sum <= last; ++sum) {
      assert.deepEqual(await counter.add({ by: 1 }), { value: sum });
      if (killed) last = Math.min(last, sum + 5);
    }
  };
  let killed = false;
  const counters = Array.from({ length: 20 }, (_, i) => client.actor("Counter", `c${i}`));
  const adding = Promise.all(counters.map(addUntilAfterKill));
  await setTimeout(300);
  cluster.kill(0);
  killed = true;
  await adding;

  cluster.startNode(0);
  const returned = new Client(cluster.urls[0]).actor("Counter", "c0");
  assert.deepEqual(await returned.value(), await counters[0].value());
});

test("a call is sent to the next node if a node is silent", needsNodes, async (t) => {
  const cluster = await Cluster.start(t, "troupe-counter");
  const visits = new Client(cluster.urls).actor("Counter", "visits");
  assert.deepEqual(await visits.add(), { value: 1 });
  cluster.kill(0, "SIGSTOP");
  await setTimeout(200); // Until then, some threads of the node may still run.
  assert.deepEqual(await visits.add({}, { timeout: 4_000 }), { value: 2 });
  cluster.kill(0, "SIGCONT");
  assert.deepEqual(await visits.add(), { value: 3 });
});

test("a client does not split its calls between two clusters", needsNodes, async (t) => {
  const one = await Cluster.start(t, "troupe-counter", { nodes: 1 });
  const other = await Cluster.start(t, "troupe-counter", { nodes: 1 });
  const visitsAt = (urls) => new Client(urls).actor("Counter", "visits");
  for (const { urls } of [one, other]) await visitsAt(urls).value();
  const both = [...one.urls, ...other.urls];
  await assert.rejects(visitsAt(both).add(), { kind: "refused", message: /nodes of two clusters/ });

  other.kill(0, "SIGSTOP");
  await setTimeout(200);
  const visits = visitsAt(both);
  assert.deepEqual(await visits.add(), { value: 1 });
  other.kill(0, "SIGCONT");
  one.kill(0);
  await assert.rejects(visits.add({}, { timeout: 1_000 }), TroupeError);
  assert.deepEqual(await visitsAt(other.urls).value(), { value: 0 });

  // A restart without a disk makes a new cluster, which the client follows.
  other.kill(0);
  one.startNode(0);
  assert.deepEqual(await visits.add(), { value: 1 });
});

test("errors name what exists", needsNodes, async (t) => {
  const cluster = await Cluster.start(t, "troupe-bank", { nodes: 1 });
  const client = new Client(cluster.urls);
  const alice = client.actor("Account", "alice");
  const refused = (status, message) => ({ name: "TroupeError", kind: "refused", status, message });
  await assert.rejects(
    client.actor("Acount", "alice").balance(),
    refused(404, /hosted are: Account/),
  );
  await assert.rejects(
    alice.withdraw(),
    refused(404, /expected one of balance, deposit, transfer/),
  );
  await assert.rejects(alice.deposit({ sum: 1 }), refused(400, /field sum: .* expected amount/));
  await assert.rejects(alice.transfer({ to: "Account/bob", amount: 1 }), {
    kind: "failed",
    message: "Overdrawn(missing = 1)",
  });
  assert.throws(() => new Client("localhost:7100"), /expected a URL such as/);
});

test("a call ends at its time limit or when its signal aborts", needsNodes, async (t) => {
  const cluster = await Cluster.start(t, "troupe-counter", { nodes: 1 });
  const visits = new Client(cluster.urls).actor("Counter", "visits");
  await visits.add();
  cluster.kill(0, "SIGSTOP");
  await setTimeout(200);
  const start = performance.now();
  await assert.rejects(visits.add({}, { timeout: 300 }), {
    name: "TroupeError",
    kind: "disconnected",
  });
  await assert.rejects(visits.add({}, { signal: AbortSignal.timeout(300) }), {
    name: "TimeoutError",
  });
  assert.ok(performance.now() - start < 3_000);
});

test("calls with the same idempotency key take effect once", needsNodes, async (t) => {
  const cluster = await Cluster.start(t, "troupe-counter", { nodes: 1 });
  const visits = new Client(cluster.urls).actor("Counter", "visits");
  const order = { idempotencyKey: "order 17" };
  assert.deepEqual(await visits.add({ by: 5 }, order), { value: 5 });
  assert.deepEqual(await visits.add({ by: 5 }, order), { value: 5 });
  await assert.rejects(visits.add({ by: 6 }, order), TroupeError);
  assert.deepEqual(await visits.value(), { value: 5 });
});

test("a call is not sent again after its machine has slept", needsNodes, async (t) => {
  const cluster = await Cluster.start(t, "troupe-counter", { nodes: 1 });
  const { now } = Date;
  t.after(() => (Date.now = now));
  let sent = 0;
  const sleepingFetch = async (url, init) => {
    if (init.method !== "POST" || ++sent > 1) return fetch(url, init);
    Date.now = () => now() + 3_600_000;
    await setTimeout(1_500); // Long enough for a copy.
    throw new TypeError("the connection broke");
  };
  const visits = new Client(cluster.urls, { fetch: sleepingFetch }).actor("Counter", "visits");
  await assert.rejects(visits.add(), { kind: "disconnected" });
  assert.equal(sent, 1);
});
