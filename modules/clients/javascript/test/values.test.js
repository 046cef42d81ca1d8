// Values: parameters and results have the types that the schema declares.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "troupe-client";
import { Schema, toJson } from "../schema.js";
import { Cluster, needsNodes } from "./cluster.js";

test("large integers and actors go to a node and come back", needsNodes, async (t) => {
  const cluster = await Cluster.start(t, "troupe-bank", { nodes: 1 });
  const client = new Client(cluster.urls);
  const alice = client.actor("Account", "alice");
  const jose = client.actor("account", "josé \\x41/1");
  const most = 2n ** 64n - 1n;
  assert.deepEqual(await alice.deposit({ amount: 2 ** 53 }), { balance: 2 ** 53 });
  assert.deepEqual(await alice.deposit({ amount: most - 2n ** 53n }), { balance: most });
  assert.deepEqual(await alice.transfer({ to: jose, amount: most - 2n }), { balance: 2 });
  assert.deepEqual(await alice.transfer({ to: "Account/bob", amount: 2n }), { balance: 0 });
  while ((await jose.balance()).balance === 0); // Transfers arrive a little later.
  assert.deepEqual(await jose.balance(), { balance: most - 2n });
});

// The schemas are written as nodes write them.
const nullable = (schema) => ({ anyOf: [schema, { type: "null" }] });
const ref = { type: ["string", "null"], pattern: "^[^/]+/", description: "TYPE/KEY of an actor" };
const long = {
  anyOf: [
    { type: "integer", format: "int64" },
    { type: "string", format: "int64" },
  ],
};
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
      point: { x: -9007199254740993n, next: { x: 1, next: null } },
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
  assert.deepEqual(JSON.parse(toJson({ ...params, missing: undefined })), {
    data: "AP8=",
    small: 1,
    large: "1152921504606846976",
    numbers: ["NaN", 1],
    owner: "Account/jos\\xC3\\xA9",
  });
});
