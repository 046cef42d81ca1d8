// The JavaScript SocketClient with real nodes.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { SocketClient } from "../../../clients/javascript/index.js";
import { Ledger } from "./ledger.mjs";
import { Plaza, WebSocket, many, until } from "./plaza.mjs";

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

test("without a time limit, a long outage fails only the changes that were sent", async (t) => {
  const plaza = await Plaza.start(t);
  let isDown = false;
  const connections = [];
  const line = createServer((client) => {
    if (isDown) return client.destroy();
    connections.push(client);
    pipeline(client, connect(plaza.ports[0], "127.0.0.1"), client, () => {});
  });
  await once(line.listen(0, "127.0.0.1").unref(), "listening");
  const urls = `ws://127.0.0.1:${line.address().port}`;
  const client = plaza.login("ida", { urls, timeout: Infinity });
  const stall = client.actor("Stall", "ida");
  await stall.add({ by: 1 });

  isDown = true;
  for (const connection of connections) connection.destroy();
  const sent = stall.add({ by: 10 }); // The client has not noticed yet.
  const read = stall.value();
  await until(() => client.state === "connecting");
  const unsent = stall.add({ by: 100 });
  const leaving = new AbortController();
  const joined = client.join("Stall", "ida", { signal: leaving.signal });
  leaving.abort();
  await assert.rejects(joined, { name: "AbortError" });

  const now = Date.now; // As if the machine had slept for an hour.
  t.mock.method(Date, "now", () => now() + 3_600_000);
  isDown = false;
  await assert.rejects(sent, { kind: "disconnected" });
  t.mock.restoreAll();
  assert.equal((await read).value, 1);
  assert.equal((await unsent).value, 101);
});

test("a client tries a balancer again quickly while that chooses a frozen node", async (t) => {
  // The first socket is welcomed, and then hears nothing more. The others never open.
  let sockets = 0;
  class WebSocket {
    readyState = ++sockets === 1 ? 1 : 0;
    constructor() {
      if (this.readyState === 1) queueMicrotask(() => this.onopen());
    }
    send(text) {
      if (JSON.parse(text).type === "hello") this.onmessage({ data: '{"type":"welcome"}' });
    }
    close() {}
  }
  const waits = [];
  const onState = (_, error) => error && waits.push(Number(error.message.match(/(\d+) ms/)[1]));
  const client = new SocketClient("ws://balancer", { WebSocket, onState, heartbeat: 1 });
  t.after(() => client.close());
  await until(() => waits.length >= 14);
  assert.equal(new Set(waits.slice(1, 13)).size, 1);
  assert.ok(waits[1] < 1_000);
  assert.equal(waits[13], 1_000, "the line may have become slow");
});

test("a change waits for an open read of its actor, and for nothing else", async (t) => {
  const calls = [];
  let socket;
  class WebSocket {
    readyState = 1;
    constructor() {
      socket = this;
      queueMicrotask(() => this.onopen());
    }
    send(text) {
      const message = JSON.parse(text);
      if (message.type === "hello") answer({ type: "welcome", calls: 64, bytes: 1e6 });
      if (message.type === "schema") this.schemaId = message.id;
      if (message.type === "call") calls.push(message);
    }
    close() {}
  }
  const answer = (message) => socket.onmessage({ data: JSON.stringify(message) });
  const sent = () => calls.map(({ path }) => path.replace("/actors/Stall/", "")).join(" ");
  const client = new SocketClient("ws://node", { WebSocket });
  t.after(() => client.close());
  await until(() => client.state === "open");
  const [ann, bob] = [client.actor("Stall", "ann"), client.actor("Stall", "bob")];
  const made = [ann.add(), ann.value(), ann.value(), ann.add(), bob.add(), bob.say()];
  for (const call of made) call.catch(() => {});
  assert.equal(sent(), "ann/add bob/add", "any method may be a read until the schema has come");

  const method = (marks) => ({ post: { responses: {}, ...marks } });
  const paths = {
    "/actors/Stall/{key}/add": method(),
    "/actors/Stall/{key}/say": method(),
    "/actors/Stall/{key}/value": method({ "x-troupe-read": true }),
  };
  answer({ type: "result", id: socket.schemaId, results: { paths, components: {} } });
  await until(() => calls.length >= 5);
  const early = "ann/add bob/add ann/value ann/value bob/say";
  assert.equal(sent(), early);
  answer({ type: "result", id: calls[3].id, results: {} });
  assert.equal(sent(), early);
  answer({ type: "result", id: calls[2].id, results: {} });
  assert.equal(sent(), `${early} ann/add`);
  assert.ok(calls.every(({ id }, i) => i === 0 || id > calls[i - 1].id));
});

// Passes 400 kbit/s.
async function* slowly(source) {
  for await (const chunk of source) {
    for (let at = 0; at < chunk.length; at += 2_000) {
      yield chunk.subarray(at, at + 2_000);
      await setTimeout(Math.min(chunk.length - at, 2_000) / 50);
    }
  }
}

test("with one node", { concurrency: true }, async (t) => {
  const plaza = await Plaza.start(t, { nodes: 1 });
  const leeway = 5;
  const cases = {
    async "values and errors are those of HTTP"() {
      const client = plaza.login("ann");
      const stall = client.actor("Stall", "ann");
      const [huge, next] = [stall.add({ by: 2n ** 60n }), stall.add({ by: 2 ** 53 })];
      await assert.rejects(huge, { name: "RangeError" });
      assert.deepEqual(await next, { value: 2 ** 53 });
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

    async "a read that is sent again does not see a later change"() {
      // The first socket loses all answers from some point on, and is then closed.
      let first;
      class Losing extends WebSocket {
        constructor(url) {
          super(url);
          first ??= this;
        }
      }
      const stall = plaza.login("rea", { WebSocket: Losing }).actor("Stall", "rea");
      await stall.add({ by: 1 });
      const lost = once(first, "message");
      first.onmessage = () => {};
      const [read, write] = [stall.value(), stall.add({ by: 1 })];
      await lost;
      await setTimeout(100); // A write that has been sent runs meanwhile.
      first.terminate();
      assert.deepEqual([await read, await write], [{ value: 1 }, { value: 2 }]);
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

    async "one client signs in, and changes its user"() {
      const client = plaza.login("", { token: undefined });
      await assert.rejects(client.actor("Stall", "max").add(), { status: 401 });
      for (const user of ["max", "ned"]) {
        client.setToken(async (anonymous) => {
          await assert.rejects(anonymous.actor("Stall", user).add(), { status: 401 });
          return plaza.token(user);
        });
        assert.deepEqual(await client.actor("Stall", user).add({ by: 1 }), { value: 1 });
        assert.equal(client.user, user);
      }
    },

    async "a wrong token or origin fails at once, and says why"() {
      let asked = 0;
      const forger = plaza.login("oz", { token: () => `${plaza.token("oz")}${++asked}` });
      await assert.rejects(forger.actor("Stall", "oz").add(), { reason: "bad-token" });
      assert.equal(asked, 1);
      const options = { token: (anonymous) => anonymous.actor("Stall", "oz").add() };
      const foreign = plaza.login("oz", { ...options, origin: "http://localhost:5173" });
      await assert.rejects(foreign.actor("Stall", "oz").add(), { message: /public-origins/ });
    },

    async "a call says why there is no connection"() {
      const client = plaza.login("fay", { urls: "ws://127.0.0.1:1" });
      await setTimeout(100);
      const call = client.actor("Stall", "fay").add({}, { timeout: 100 });
      await assert.rejects(call, { kind: "disconnected", message: /127.0.0.1:1/ });
    },
  };
  await Promise.all(Object.entries(cases).map(([name, run]) => t.test(name, run)));

  await t.test("a long answer and a long request pass a slow line", async () => {
    const line = createServer((client) => {
      pipeline(client, slowly, connect(plaza.ports[0], "127.0.0.1"), slowly, client, () => {});
    });
    await once(line.listen(0, "127.0.0.1").unref(), "listening");
    let drops = 0;
    const onState = (state) => (drops += state === "connecting");
    const client = plaza.login("kim", { urls: `ws://127.0.0.1:${line.address().port}`, onState });
    const stall = client.actor("Stall", "kim");
    await stall.value();
    drops = 0;
    assert.equal((await stall.big({ bytes: 150_000 })).text.length, 150_000);
    await stall.say({ topic: "slow", text: "x".repeat(100_000) });
    // Without parts, the client would give up until its patience had doubled three times.
    assert.ok(drops <= 1, "only a pause of a busy machine may end a connection");
    client.close();
  });
});
