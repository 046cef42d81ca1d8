// Refs: the actors and topics of one client, and their values, whether by HTTP or by WebSocket.
import { declaredError, problems } from "./answers.js";
import { IntegerRangeError, partsOfName } from "./readers.js";
import { Schema, mayHaveHugeInteger } from "./schema.js";

// In milliseconds.
export const defaultTimeout = 30_000;
export const longestNodeTimeout = 300_000; // Nodes refuse longer time limits.
const reloadPause = 1_000; // After a new schema has not known a value either.

export class Refs {
  #call;
  #fetchSchema;
  #schema; // A promise, or undefined before the first call.
  #loaded; // What that promise has resolved to.
  #reloadsFrom = 0;

  // `call` gets a path, parameters and options. `fetchSchema` resolves to the OpenAPI document.
  constructor(call, fetchSchema) {
    this.#call = call;
    this.#fetchSchema = fetchSchema;
  }

  actor(type, key) {
    return this.#actorAt(type, segment(key));
  }

  actorNamed(name) {
    return this.#actorAt(...partsOfName(name));
  }

  topic(path, messages) {
    return this.#withMethods(path, { [Symbol.asyncIterator]: messages });
  }

  // Returns the schema if loadSchema() would not wait.
  get schema() {
    return this.#loaded;
  }

  loadSchema() {
    if (this.#schema === undefined) {
      const actorAt = (type, key) => this.#actorAt(type, key);
      const load = (document) => (this.#loaded = new Schema(document, actorAt));
      this.#schema = this.#fetchSchema().then(load);
      this.#schema.catch(() => (this.#schema = undefined));
    }
    return this.#schema;
  }

  // Returns a promise that rejects if the parameters have an integer that is too large for its
  // field. Returns nothing if the JSON shows that they have none.
  checkParams(path, json) {
    if (!mayHaveHugeInteger(json)) return undefined;
    return this.loadSchema().then((schema) => schema.check(path, JSON.parse(json)));
  }

  // `answer` is the promise of a call's JSON.
  async resultsOf(path, answer) {
    let results;
    try {
      results = await answer;
    } catch (failed) {
      const { error, value = {} } = problems.get(failed) ?? {};
      if (error === undefined || failed.kind !== "failed") throw failed;
      const Declared = declaredError(error);
      throw new Declared(failed.message, error, await this.#read({ error }, path, value));
    }
    return this.#read("results", path, results);
  }

  async messageOf(path, id, method, json, user) {
    try {
      const params = await this.#read("params", `${path}/${method}`, json);
      return { id, method, params, ...(user !== undefined && { user }) };
    } catch (error) {
      if (!(error instanceof IntegerRangeError)) throw error;
      // Otherwise one publisher could end the loops of all readers.
      return { id, method: "missed", params: { count: 1 }, error };
    }
  }

  // `key` is written as in URLs, because the key of an actor may have bytes that are not text.
  #actorAt(type, key) {
    const toString = () => `${type}/${readable(key)}`;
    return this.#withMethods(`actors/${segment(type)}/${key}`, {
      toString,
      toJSON: () => `${type}/${key.replaceAll("%", "\\x")}`,
      [Symbol.for("nodejs.util.inspect.custom")]: toString,
    });
  }

  // Returns an object with the members of `own` and with every method. The cluster refuses a call
  // of an unknown method, with an error that names the methods that exist.
  #withMethods(path, own) {
    return new Proxy(own, {
      get: (_, name) =>
        // `await` asks every object for a method `then`.
        name in own || name === "then" || typeof name === "symbol"
          ? own[name]
          : (params, options) => this.#call(`${path}/${segment(name)}`, params, options),
    });
  }

  // Converts the JSON of the parameters, results or error of a method to the types of the schema.
  async #read(part, path, json) {
    const loaded = this.loadSchema();
    const schema = this.#loaded ?? (await loaded);
    const { value, complete } = schema.read(part, path, json);
    if (complete || performance.now() < this.#reloadsFrom) return value;
    // The program of the node is newer than the schema.
    if (this.#schema === loaded) this.#schema = this.#loaded = undefined;
    const again = (await this.loadSchema().catch(() => schema)).read(part, path, json);
    if (!again.complete) this.#reloadsFrom = performance.now() + reloadPause;
    return again.value;
  }
}

export function pathOf(...parts) {
  return parts.map(segment).join("/");
}

// Returns a part of a path.
function segment(text) {
  // Otherwise all callers with such a slip would share the actor "undefined" or "[object Object]".
  const lacksText = text === undefined || text === null || Number.isNaN(text);
  if (lacksText || text.toString === Object.prototype.toString) {
    throw new TypeError(`expected a name or a key, got ${text}`);
  }
  if (text === "." || text === "..") {
    throw new TypeError(`"${text}" cannot be a name or a key here, because URLs cannot contain it`);
  }
  return encodeURIComponent(text);
}

function readable(key) {
  try {
    return decodeURIComponent(key);
  } catch {
    return key;
  }
}

// Pages without HTTPS do not have crypto.randomUUID(), and Node.js 18 has no global `crypto`.
// Math.random() is the last choice, because processes that start from one snapshot share its state.
export function randomKey() {
  if (globalThis.crypto) return crypto.getRandomValues(new Uint32Array(4)).join("-");
  return Array.from({ length: 3 }, () => Math.random().toString(36).slice(2)).join("-");
}

// Returns a function that says how much of `limit` is left. A call must not be retried after its
// time, but one clock stops while the machine sleeps, and the other can be set back.
export function countdown(limit) {
  const [steady, wall] = [performance.now(), Date.now()];
  return () => limit - Math.max(performance.now() - steady, Date.now() - wall);
}
