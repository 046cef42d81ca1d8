// Schema: converts values between JavaScript and the JSON of nodes.
//
// A node describes its types in the document /openapi.json.
import { IntegerRangeError, Readers } from "./readers.js";
import { textOfDate, toBase64 } from "./scalars.js";

const deepest = 1_000; // Nodes take far less, so deeper parameters must contain themselves.

export function mayHaveHugeInteger(json) {
  return /[^.\d]\d{16}|\de\+/.test(json);
}

// Returns the parameters of a call as JSON. Nodes check them.
export function toJson(params) {
  return JSON.stringify(prepared(params, "", 0));
}

// Returns a value as a URL's query has it: as JSON, but a string has no quotes.
export function toText(value) {
  const json = prepared(value, "", 0);
  return typeof json === "string" ? json : JSON.stringify(json);
}

// Returns what JSON.stringify() is to write for a value. That is the value itself if nothing in it
// needs converting. (With a replacer, JSON.stringify() would be several times slower.)
function prepared(given, name, depth) {
  const value = written(given, name);
  if (typeof value !== "object" || value === null) return value;
  if (depth > deepest) throw new TypeError(`${name}: expected a value that is not circular`);
  let out = value;
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; ++i) {
      const item = value[i];
      const json = isPlain(item) ? item : prepared(item, i, depth + 1);
      if (json === item) continue;
      if (out === value) out = [...value];
      out[i] = json;
    }
    return out;
  }
  for (const field in value) {
    const item = value[field];
    if (isPlain(item) || !Object.hasOwn(value, field)) continue;
    const json = prepared(item, field, depth + 1);
    if (json === item) continue;
    if (out === value) out = { ...value };
    out[field] = json;
  }
  return out;
}

function isPlain(value) {
  return typeof value === "string" || Number.isFinite(value) || typeof value === "boolean";
}

// Converts a value, but not those within it.
function written(value, name) {
  // JSON would leave it out, and the method would get the default in place of a missing value.
  if (value === undefined) {
    throw new TypeError(`${name}: expected a value, got undefined; null stands for the default`);
  }
  if (typeof value === "bigint") {
    return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
  }
  if (typeof value === "number") return Number.isFinite(value) ? value : String(value);
  if (value === null) return value;
  if (value.constructor !== Object) {
    if (value instanceof Uint8Array) return toBase64(value);
    if (value instanceof Set) return [...value];
    if (value instanceof Map) return objectOf(value, name);
    if (value instanceof Date) {
      // JSON would make it null, which stands for the default.
      if (Number.isNaN(+value)) throw new TypeError(`${name}: expected a valid Date`);
      return textOfDate(value);
    }
  }
  return typeof value.toJSON === "function" ? value.toJSON(String(name)) : value;
}

// Keys that differ in a Map can be the same in JSON, such as two Dates of one time.
function objectOf(map, name) {
  const out = Object.create(null);
  for (const [key, value] of map) {
    const json = written(key, name);
    if (json === undefined || typeof json === "object") {
      throw new TypeError(`${name}: ${JSON.stringify(json)} cannot be the key of a map`);
    }
    if (json in out) throw new TypeError(`${name}: expected each key only once, got ${json} again`);
    out[json] = value;
  }
  return out;
}

export class Schema {
  #methods = new Map();
  #readers;
  #last = {}; // A call asks for its method several times.

  // `actorAt` returns the actor with a type and a key. The key is written as in URLs.
  constructor(document, actorAt) {
    for (const [path, { get, post }] of Object.entries(document.paths)) {
      const timeout = post?.parameters?.find(({ name }) => name === "Request-Timeout");
      this.#methods.set(nameOf(path.slice(1)), {
        params: post?.requestBody?.content["application/json"].schema,
        results: post?.responses[200]?.content["application/json"].schema,
        errors: post?.["x-troupe-errors"],
        seconds: timeout?.schema.default,
        isRead: post?.["x-troupe-read"] === true,
        isReadOnly: get !== undefined,
      });
    }
    this.#readers = new Readers(document.components.schemas, actorAt);
  }

  // Reads the "params", the "results" or the { error: NAME } of the method with this path, such as
  // "actors/Counter/visits/add". `complete` is false if the schema does not know the method or a
  // field.
  read(part, path, json) {
    const method = this.#methodAt(path);
    const read = this.#readers.of(part.error ? method?.errors?.[part.error] : method?.[part]);
    const reading = { path, hasRun: part === "results", complete: true };
    const value = read ? read(json, undefined, reading) : json;
    return { value, complete: reading.complete };
  }

  // Throws if a parameter has an integer that is too large. Nodes find all other mistakes.
  check(path, json) {
    try {
      this.read("params", path, json);
    } catch (error) {
      if (error instanceof IntegerRangeError) throw error;
    }
  }

  // Returns the time limit that the schema gives a method, in milliseconds, if it is known.
  deadlineOf(path) {
    const seconds = this.#methodAt(path)?.seconds;
    return seconds && 1_000 * seconds;
  }

  isReadOnly(path) {
    return this.#methodAt(path)?.isReadOnly === true;
  }

  // Whether the method only reads, and does not wait for a workflow.
  isRead(path) {
    return this.#methodAt(path)?.isRead === true;
  }

  #methodAt(path) {
    if (this.#last.path !== path) this.#last = { path, method: this.#methods.get(nameOf(path)) };
    return this.#last.method;
  }
}

// Types may be written in small letters.
function nameOf(path) {
  const [kind, type, , method] = path.split("/");
  return `${kind}/${type.toLowerCase()}/${method}`;
}
