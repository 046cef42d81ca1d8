// Values: parameters and results have the types that the schema declares.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, Duration } from "troupe-client";
import { Schema, toJson } from "../schema.js";
import { Cluster, needsNodes } from "./cluster.js";

test("large integers and actors go to a node and come back", needsNodes, async (t) => {
  const cluster = await Cluster.start(t, "troupe-bank", { nodes: 1 });
  const client = new Client(cluster.urls);
  const alice = client.actor("Account", "alice");
  const jose = client.actor("account", "josé \\x41/1");
  const most = 2 ** 53;
  assert.deepEqual(await alice.deposit({ amount: most }), { balance: most });
  assert.deepEqual(await alice.transfer({ to: jose, amount: most - 2 }), { balance: 2 });
  assert.deepEqual(await alice.transfer({ to: "Account/bob", amount: 2 }), { balance: 0 });
  while ((await jose.balance()).balance === 0); // Transfers arrive a little later.
  assert.deepEqual(await jose.balance(), { balance: most - 2 });
});

test("an index finds actors by such values, page by page", needsNodes, async (t) => {
  const cluster = await Cluster.start(t, "troupe-twin", { nodes: 1 });
  const client = new Client(cluster.urls);
  const keys = ["c", "é \\x41/&+", "a"];
  const day = (i) => new Date(Date.UTC(2030, 0, i + 1));
  await client.actor("Twin", "other").put({ twin: { battery: null } });
  for (const [i, key] of keys.entries()) {
    await client.actor("Twin", key).put({ twin: { battery: 80, seen: day(i) } });
  }
  const find = (options, battery = 80) => client.find("Twin", "byBattery", { battery }, options);
  while ((await find()).keys.length < 3 || (await find({}, null)).keys.length < 1);
  const first = await find({ descending: true, limit: 2 });
  assert.deepEqual(first.keys, [keys[2], keys[1]]);
  assert.deepEqual((await first.actors[1].get()).twin.seen, day(1));
  const last = await find({ descending: true, after: first.next });
  assert.deepEqual([last.keys, last.next], [[keys[0]], null]);
  assert.deepEqual((await find({ from: day(1), until: day(2) })).keys, [keys[1]]);
  assert.deepEqual((await find({}, null)).keys, ["other"]);
  await assert.rejects(client.find("Twin", "byBattery"), { kind: "refused", message: /battery/ });
  await assert.rejects(client.find("Twin", "byAge"), { kind: "refused", message: /byBattery/ });
});

test("maps, sets, optionals, times and durations", needsNodes, async (parent) => {
  const cluster = await Cluster.start(parent, "troupe-twin", { nodes: 1 });
  const twin = new Client(cluster.urls).actor("Twin", "a");
  const get = async () => (await twin.get()).twin;
  const noon = new Date("2030-01-31T12:00:00.250Z");

  await parent.test("that are left out have their defaults", async () => {
    const { reported, tags, battery, seen, period } = await get();
    assert.deepEqual([reported, tags, battery], [new Map(), new Set(), null]);
    assert.deepEqual([seen, period], [new Date(0), Duration.seconds(30)]);
  });

  await parent.test("come back as they were sent", async () => {
    const visits = [noon, new Date("0001-01-01T00:00:00Z"), new Date(-8.64e15)];
    const state = {
      reported: new Map([["__proto__", 1.5]]).set("17", -Infinity),
      places: new Map([[2n ** 53n + 1n, { name: "hall", visits }]]).set(-1n, { name: "", visits }),
      switches: new Map([[false, "boost"]]),
      outages: new Map([[noon, new Duration(-1001)]]).set(new Date(8.64e15), new Duration(Infinity)),
      peers: new Map(),
      tags: new Set(["b", "a"]),
      modes: new Set(["boost"]),
      battery: 0,
      seen: noon,
      period: new Duration(0.000001),
    };
    await twin.put({ twin: state });
    assert.deepEqual(await get(), state);
  });

  await parent.test("can be written as objects, arrays and strings", async () => {
    const peers = new Map([[twin, null]]);
    await twin.put({ twin: { reported: { heat: 2 }, tags: ["a"], period: "1m30s", peers } });
    const got = await get();
    assert.deepEqual([got.reported.get("heat"), got.tags.has("a"), +got.period], [2, true, 90_000]);
    const [[peer, note]] = got.peers;
    assert.deepEqual([(await peer.get()).twin.period.seconds, note], [90, null]);
    const { time } = await twin.later({ time: noon, by: Duration.minutes(1), times: 2 });
    assert.equal(time - noon, 120_000);
  });

  await parent.test("are joined by integers beyond 2^53 only where the schema says so", async () => {
    const id = 2n ** 64n - 1n;
    assert.deepEqual(await twin.square({ of: 3, id }), { square: 9, ids: [1n, id] });
    const refused = (message) => ({ name: "RangeError", message });
    await assert.rejects(twin.square({ of: 2 ** 30 }), refused(/field square: .* call has run/));
    for (const of of [2 ** 60, 1e21, 2n ** 60n]) {
      await assert.rejects(twin.square({ of }), refused(/field of: .*Troupe.bigint in the schema.$/));
    }
    await assert.rejects(twin.square({ id: 2 ** 60 }), refused(/field id: .* Pass a bigint/));
  });

  await parent.test("keep the nanoseconds of a time that is passed back", async () => {
    await twin.put({ twin: { seen: "2030-01-31T12:00:00.250000999Z" } });
    const { seen } = await get();
    assert.deepEqual(seen, noon);
    const toNextMillisecond = async (time) => (await twin.later({ time, by: "999001ns" })).time - noon;
    assert.equal(await toNextMillisecond(seen), 1);
    assert.equal(await toNextMillisecond(noon), 0);
    seen.setTime(+noon + 1_000);
    assert.equal(await toNextMillisecond(seen), 1_000);
  });

  await parent.test("that are undefined are refused", async () => {
    await assert.rejects(twin.square({ of: undefined }), /of: expected a value, got undefined/);
    await assert.rejects(twin.put({ twin: { tags: [undefined] } }), /got undefined/);
    const client = new Client(cluster.urls);
    for (const key of [undefined, null, NaN, { id: 1 }]) {
      assert.throws(() => client.actor("Twin", key), /expected a name or a key/);
      assert.throws(() => client.topic("Guest", key), /expected a name or a key/);
    }
    assert.equal(String(client.actor("Twin", 17)), "Twin/17");
  });

  await parent.test("that do not fit are refused", async () => {
    await assert.rejects(twin.later({ by: 30 }), /field by: expected a duration with its unit/);
    await assert.rejects(twin.later({ time: new Date("soon") }), /time: expected a valid Date/);
    const outages = new Map([[noon, "1s"]]).set(new Date(noon), "2s");
    await assert.rejects(twin.put({ twin: { outages } }), /outages: expected each key only once/);
  });
});

// The schemas are written as nodes write them.
const nullable = (schema) => ({ anyOf: [schema, { type: "null" }] });
const ref = { type: ["string", "null"], pattern: "^[^/]+/", description: "TYPE/KEY of an actor" };
const long = { $ref: "#/c/s/Int64", "x-troupe-bigint": true };
const number = { anyOf: [{ type: "number" }, { enum: ["NaN", "Infinity", "-Infinity"] }] };
const point = { type: "object", properties: { x: long, next: nullable({ $ref: "#/c/s/Point" }) } };
const results = {
  text: { type: "string" },
  data: { type: "string", contentEncoding: "base64" },
  numbers: { type: "array", items: number },
  colour: { anyOf: [{ enum: ["red", "green"] }, { type: "integer" }] },
  point: nullable({ $ref: "#/c/s/Point" }),
  owner: ref,
  nobody: ref,
};
const content = { "application/json": { schema: { type: "object", properties: results } } };
const document = {
  paths: { "/actors/Kinds/{key}/all": { post: { responses: { 200: { content } } } } },
  components: { schemas: { Point: point } },
};

test("every kind of result has its type", () => {
  const schema = new Schema(document, (type, key) => ({ type, key }));
  const json = `{"text": "12345678901234567890", "data": "AP8=", "numbers": [1.5, "-Infinity"],
    "colour": "red", "point": {"x": "-9007199254740993", "next": {"x": 1, "next": null}},
    "owner": "Account/jos\\\\xc3\\\\xa9/1", "nobody": null}`;
  assert.deepEqual(schema.read("results", "actors/kinds/a/all", JSON.parse(json)), {
    complete: true,
    value: {
      text: "12345678901234567890",
      data: Uint8Array.of(0, 255),
      numbers: [1.5, -Infinity],
      colour: "red",
      point: { x: -9007199254740993n, next: { x: 1n, next: null } },
      owner: { type: "Account", key: "jos%c3%a9%2F1" },
      nobody: null,
    },
  });
  assert.equal(schema.read("results", "actors/Kinds/a/all", { newer: 1 }).complete, false);
  assert.equal(schema.read("results", "actors/Kinds/a/newer", {}).complete, false);
});

test("every kind of parameter is written as nodes expect it", () => {
  const owner = new Client("http://127.0.0.1:7100").actor("Account", "josé");
  const params = { data: Buffer.of(0, 255), small: 1n, large: 2n ** 60n, numbers: [NaN, 1], owner };
  assert.deepEqual(JSON.parse(toJson(params)), {
    data: "AP8=",
    small: 1,
    large: "1152921504606846976",
    numbers: ["NaN", 1],
    owner: "Account/jos\\xC3\\xA9",
  });
});

test("converting leaves parameters and the JSON of results as they are", () => {
  const params = { items: [{ id: 1n }] };
  assert.equal(toJson(params), `{"items":[{"id":1}]}`);
  assert.deepEqual(params, { items: [{ id: 1n }] });
  params.items.push(params);
  assert.throws(() => toJson(params), { name: "TypeError", message: /circular/ });

  const json = { point: { x: 1, next: null }, numbers: ["NaN"] };
  new Schema(document).read("results", "actors/Kinds/a/all", json);
  assert.deepEqual(json, { point: { x: 1, next: null }, numbers: ["NaN"] });
});
