// Schema: converts values between JavaScript and the JSON of nodes.
//
// A node describes its types in the document /openapi.json.
import { Duration } from "./duration.js";

const latestTime = 8.64e15; // The highest value of a Date. It and its negative stand for infinity.
const exactMost = 2n ** 53n; // A number would round larger integers.
export const longIntegers = new Set(["Int64", "UInt64"]); // The names of their components.

// For each Date that a node has sent, its time then and its JSON, which has the nanoseconds.
const received = new WeakMap();

export class IntegerRangeError extends RangeError {}

export function mayHaveHugeInteger(json) {
  return /[^.\d]\d{16}|\de\+/.test(json);
}

// Returns the parameters of a call as JSON. Nodes check them.
export function toJson(params) {
  return JSON.stringify(params, function (name, json) {
    return written(this[name], json, name); // `json` is what the value's toJSON() has returned.
  });
}

function written(value, json, name) {
  // JSON would leave it out, and the method would get the default in place of a missing value.
  if (value === undefined) {
    throw new TypeError(`${name}: expected a value, got undefined; null stands for the default`);
  }
  if (value instanceof Uint8Array) return toBase64(value);
  if (value instanceof Set) return [...value];
  if (value instanceof Map) return objectOf(value, name);
  if (value instanceof Date) {
    // JSON would make it null, which stands for the default.
    if (Number.isNaN(+value)) throw new TypeError(`${name}: expected a valid Date`);
    if (received.get(value)?.time === +value) return received.get(value).text;
    return Math.abs(value) === latestTime ? String(value * Infinity) : json;
  }
  if (typeof value === "bigint") {
    return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
  }
  return typeof value === "number" && !Number.isFinite(value) ? String(value) : json;
}

// Keys that differ in a Map can be the same in JSON, such as two Dates of one time.
function objectOf(map, name) {
  const out = Object.create(null);
  for (const [key, value] of map) {
    const json = written(key, key?.toJSON?.() ?? key, name);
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
  #readOnly = new Set();
  #components;
  #actorAt;
  #complete;
  #part; // What is being read, for errors.
  #path;

  // `actorAt` returns the actor with a type and a key. The key is written as in URLs.
  constructor(document, actorAt) {
    for (const [path, item] of Object.entries(document.paths)) {
      this.#methods.set(nameOf(path.slice(1)), item.post);
      if (item.get) this.#readOnly.add(nameOf(path.slice(1)));
    }
    this.#components = document.components.schemas;
    this.#actorAt = actorAt;
  }

  // Reads the "params", the "results" or the { error: NAME } of the method with this path, such as
  // "actors/Counter/visits/add". `complete` is false if the schema does not know the method or a
  // field.
  read(part, path, json) {
    [this.#complete, this.#part, this.#path] = [true, part, path];
    const method = this.#methods.get(nameOf(path));
    const body = part === "params" ? method?.requestBody : method?.responses[200];
    const schema = part.error
      ? method?.["x-troupe-errors"]?.[part.error]
      : body?.content["application/json"].schema;
    const value = this.#convert(schema, json);
    return { value, complete: this.#complete };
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
    const parameters = this.#methods.get(nameOf(path))?.parameters;
    const seconds = parameters?.find(({ name }) => name === "Request-Timeout")?.schema.default;
    return seconds && 1_000 * seconds;
  }

  isReadOnly(path) {
    return this.#readOnly.has(nameOf(path));
  }

  // Whether the method only reads, and does not wait for a workflow.
  isRead(path) {
    return this.#methods.get(nameOf(path))?.["x-troupe-read"] === true;
  }

  // `field` is the name of the field that has the value.
  #convert(schema, value, field) {
    if (schema === undefined) {
      this.#complete = false;
      return value;
    }
    if (value === null) return value;
    const component = schema.$ref?.split("/").pop();
    if (longIntegers.has(component)) return this.#integer(value, schema["x-troupe-bigint"], field);
    if (component) return this.#convert(this.#components[component], value, field);
    // At most one of the alternatives changes the value.
    if (schema.anyOf)
      return schema.anyOf.reduce((result, one) => this.#convert(one, result, field), value);
    if (schema.items && Array.isArray(value)) {
      const items = value.map((item) => this.#convert(schema.items, item, field));
      return schema.uniqueItems ? new Set(items) : items;
    }
    const keys = schema["x-troupe-keys"];
    if (keys) {
      return new Map(
        Object.entries(value).map(([name, item]) => [
          this.#convert(keys, keyNamed(keys, name), field),
          this.#convert(schema.additionalProperties, item, field),
        ]),
      );
    }
    if (schema.properties) {
      const fields = new Map(Object.entries(schema.properties));
      return Object.fromEntries(
        Object.entries(value).map(([name, item]) => [
          name,
          this.#convert(fields.get(name), item, name),
        ]),
      );
    }
    if (typeof value !== "string") return value;
    if (schema.contentEncoding === "base64") return fromBase64(value);
    if (schema.format === "date-time") return dateOf(value);
    if (schema.format === "go-duration") return durationOf(value);
    if (schema.enum?.includes("NaN")) return Number(value);
    if (schema.pattern === "^[^/]+/") return this.#actorNamed(value);
    return value;
  }

  // In JSON, an integer beyond 2^53 is a string. As a number, it has been rounded already.
  #integer(json, isBigint, field) {
    const value = BigInt(json);
    const isExact = -exactMost <= value && value <= exactMost;
    if (isBigint && (isExact || typeof json === "string")) return value;
    if (isExact) return Number(value);
    const advice = isBigint ? "Pass a bigint" : "Mark the field with $Troupe.bigint in the schema";
    const outcome = this.#part === "results" ? " The call has run." : "";
    throw new IntegerRangeError(
      `${this.#path}: field ${field}: ${value} is beyond 2^53, where a number is not exact. ` +
        `${advice}.${outcome}`,
    );
  }

  // In the names of actors, bytes that are no visible ASCII characters are written as \x0a, and a
  // backslash is doubled.
  #actorNamed(name) {
    const [type] = name.split("/", 1);
    const key = encodeURIComponent(name.slice(type.length + 1));
    const plain = key.replace(/%5Cx([0-9a-fA-F]{2})/g, "%$1");
    return this.#actorAt(type, plain);
  }
}

// Returns the key of a map as JSON would have it as a value. Enums and long integers have a $ref.
function keyNamed(schema, name) {
  if (schema.type === "boolean") return name === "true";
  if (!(schema.$ref || schema.type === "integer") || !/^-?\d+$/.test(name)) return name;
  return BigInt(name) > exactMost || BigInt(name) < -exactMost ? name : Number(name);
}

// A Date ends at milliseconds, and wants six digits and a sign for a year outside 0 to 9999.
function dateOf(text) {
  const [, sign, year, rest] = text.match(/^(-?)(\d*)(.*)$/);
  const plain = rest.replace(/(\.\d{3})\d+/, "$1");
  const time = year === "" ? NaN : Date.parse(`${sign || "+"}${year.padStart(6, "0")}${plain}`);
  const date = new Date(Number.isNaN(time) ? (sign ? -latestTime : latestTime) : time);
  if (plain !== rest) received.set(date, { time: +date, text });
  return date;
}

// Moves the point in the text, because multiplying 1.001 by 1000 would not give 1001.
function durationOf(text) {
  return new Duration(Number(text.replace(/s$/, "e3")));
}

// Types may be written in small letters.
function nameOf(path) {
  const [kind, type, , method] = path.split("/");
  return `${kind}/${type.toLowerCase()}/${method}`;
}

function toBase64(bytes) {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return btoa(text);
}
function fromBase64(text) {
  return Uint8Array.from(atob(text), (char) => char.charCodeAt(0));
}
