// Does what test_cases.py asks with the JavaScript client. Each line of input and output is JSON.
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import * as troupe from "../javascript/index.js";
import { fetchWithCertificates } from "../javascript/node.js";

let client;

function native(_, value) {
  if (value?.$big) return BigInt(value.$big);
  if (value?.$float) return Number(value.$float);
  if (value?.$data) return Uint8Array.from(value.$data);
  return value?.$actor ? client.actor(...value.$actor) : value;
}

function tagged(name) {
  const value = this[name];
  if (typeof value === "bigint") return { $big: String(value) };
  if (typeof value === "number" && !Number.isFinite(value)) return { $float: String(value) };
  if (value instanceof Uint8Array) return { $data: [...value] };
  return value?.toJSON ? { $actor: String(value).split(/\/(.*)/s, 2) } : (value ?? null);
}

const commands = {
  async connect({ urls, fail_fast: failFast, certs, tokens }) {
    const token = tokens && (async () => (tokens.length > 1 ? tokens.shift() : tokens[0]));
    const fetch = certs && fetchWithCertificates(certs);
    client = new troupe.Client(urls, { failFast, token, fetch });
  },
  async call({ area, type, key, method, params, at_once = 1, timeout, idempotency_key }) {
    const options = { timeout: timeout && timeout * 1_000, idempotencyKey: idempotency_key };
    const call = () => client[area](type, key)[method](params, options);
    return (await Promise.all(Array.from({ length: at_once }, call)))[0];
  },
  async read({ type, key, after, count }) {
    const messages = [];
    for await (const { method, params } of client.topic(type, key, { after })) {
      if (messages.push([method, params]) === count) return messages;
    }
  },
};

function described(e) {
  if (!(e instanceof troupe.TroupeError)) return { crash: String(e) };
  const { kind, status, code, error, value } = e;
  if (!error || !(e instanceof troupe.declaredError(error))) return { kind, status, ...(code && { code }) };
  assert.ok(!(e instanceof troupe.declaredError("Another")));
  return { kind, status, error, value };
}

for await (const line of createInterface({ input: process.stdin })) {
  const [command, args] = JSON.parse(line, native);
  console.log(JSON.stringify(await commands[command](args).catch(described), tagged));
}
