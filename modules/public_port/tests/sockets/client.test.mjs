// The JavaScript SocketClient with real nodes.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { Ledger } from "./ledger.mjs";
import { Plaza, many, until } from "./plaza.mjs";

test("a ledger holds through a freeze and a kill", async (t) => {
  const plaza = await Plaza.start(t);
  const ledger = await Ledger.start(plaza, { users: 50, every: 50 });
  assert.ok((await ledger.through(() => plaza.cluster.kill(0, "SIGSTOP"))).back.length > 0);
  await ledger.through(() => plaza.cluster.kill(0, "SIGCONT"));
  await plaza.whole();
  assert.ok((await ledger.through(() => plaza.cluster.kill(1))).back.length > 0);
  await ledger.check();
});

test("a ledger holds behind a balancer that breaks connections and keeps a drained node", async (t) => {
  const plaza = await Plaza.start(t);
  const connections = [];
  const balancer = createServer((client) => {
    const port = plaza.ports[connections.push(client) % 3];
    pipeline(client, connect(port, "127.0.0.1"), client, () => {});
  });
  await once(balancer.listen(0, "127.0.0.1").unref(), "listening");
  const urls = `http://127.0.0.1:${balancer.address().port}/`;
  const ledger = await Ledger.start(plaza, { users: 20, every: 10, urls });
  for (let i = 0; i < 3; ++i) await ledger.through(() => connections.forEach((c) => c.destroy()));
  await ledger.through(() => plaza.cluster.kill(2, "SIGTERM"));
  await ledger.check();
});

test("with one node", { concurrency: true }, async (t) => {
  const plaza = await Plaza.start(t, { nodes: 1 });
  const leeway = 5;
  const cases = {
    async "values and errors are those of HTTP"() {
      const client = plaza.login("ann");
      const stall = client.actor("Stall", "ann");
      assert.deepEqual(await stall.add({ by: 2n ** 60n }), { value: 2n ** 60n });
      assert.equal((await stall.big({ bytes: 1e6 })).text.length, 1e6);
      await assert.rejects(stall.refuse({ text: "nö" }), { kind: "failed", value: { why: "nö" } });
      await assert.rejects(stall.add({ bye: 1 }), { kind: "refused", status: 400 });
      await assert.rejects(stall.refuse({ text: "\ud800" }), { kind: "refused", status: 400 });
      await assert.rejects(stall.refuse({ text: "x".repeat(3e5) }), { status: 413 });
      await assert.rejects(client.actor("Stall", "bob").add(), { kind: "refused", status: 403 });
      await assert.rejects(client.subscribe("Stall", "x"), { kind: "refused", status: 404 });
      await assert.rejects(client.join("Crier", "x"), { kind: "refused", status: 404 });
      const signal = AbortSignal.timeout(10);
      await assert.rejects(stall.slow({ ms: 5_000 }, { signal }), { name: "TimeoutError" });
      const open = stall.add();
      client.close();
      await assert.rejects(open, { kind: "disconnected", message: /may have run/ });
      await assert.rejects(stall.add(), { kind: "refused", message: "the client is closed" });
    },

    async "a message names the user who has published it"() {
      const client = plaza.login("ida");
      const messages = await client.subscribe("Crier", "signed");
      await client.topic("Crier", "signed").said({ text: "hi" });
      assert.equal((await messages[Symbol.asyncIterator]().next()).value.user, "ida");
    },

    async "calls beyond the rate wait, and keep their order"() {
      const stall = plaza.login("bob").actor("Stall", "bob");
      const all = await Promise.all(Array.from({ length: 1_500 }, () => stall.add({ by: 1 })));
      all.forEach(({ value }, i) => assert.equal(value, i + 1));
    },

    async "a reader that falls behind pauses, and misses nothing"() {
      const client = plaza.login("cat");
      const messages = await client.subscribe("Crier", "long");
      await many(1_200, (i) => client.topic("Crier", "long").said({ text: `${i}` }));
      let next = 0;
      for await (const { params } of messages) {
        assert.equal(params.text, `${next}`);
        if (++next === 1_200) break;
      }
    },

    async "a subscription outlasts tokens from a function, but not a fixed one"() {
      const read = async (client) => {
        for await (const { params } of client.topic("Crier", "late")) return params.text;
      };
      let tokens = 0;
      const token = () => plaza.token("dan", ++tokens === 1 ? -60 : 1 - leeway);
      const dan = plaza.login("dan", { token });
      const heard = read(dan);
      const eve = plaza.login("eve", { token: plaza.token("eve", 1 - leeway) });
      await assert.rejects(read(eve), { status: 401, message: /expired/ });
      await until(() => tokens > 3);
      await dan.topic("Crier", "late").said({ text: "still here" });
      assert.equal(await heard, "still here");
    },

    async "a client outlasts stale tokens, and takes a new one on demand"() {
      let tokens = 0;
      const token = () => plaza.token(tokens < 7 ? "ida" : "jo", ++tokens < 7 ? -60 : 600);
      const ida = plaza.login("ida", { token });
      await ida.subscribe("Crier", "stale");
      await ida.renew();
      await assert.rejects(ida.subscribe("Crier", "stale"), { message: /same user/ });
    },

    async "a user is present until the last presence ends, or the client closes"() {
      const news = (await plaza.login("gus").subscribe("Crier", "hall"))[Symbol.asyncIterator]();
      const hear = async (text) => assert.equal((await news.next()).value.params.text, text);
      const client = plaza.login("hal");
      const [first, second] = await many(2, () => client.join("Stall", "shop"));
      await hear("hal joins");
      first.leave();
      await client.topic("Crier", "hall").said({ text: "still here" });
      await hear("still here");
      second.leave();
      await hear("hal leaves");
      const { ended } = await client.join("Stall", "shop");
      await hear("hal joins");
      client.close();
      await Promise.all([ended, hear("hal leaves")]);
    },

    async "a call says why there is no connection"() {
      const client = plaza.login("fay", { urls: "ws://127.0.0.1:1" });
      await setTimeout(100);
      const call = client.actor("Stall", "fay").add({}, { timeout: 100 });
      await assert.rejects(call, { kind: "disconnected", message: /127.0.0.1:1/ });
    },
  };
  await Promise.all(Object.entries(cases).map(([name, run]) => t.test(name, run)));
});
