// Schema: converts values between JavaScript and the JSON of nodes.
//
// A node describes its types in the document /openapi.json.
import { Duration } from "./duration.js";

const latestTime = 8.64e15; // The highest value of a Date. It and its negative stand for infinity.
const exactMost = 2n ** 53n; // Larger integers stay a BigInt.

// Returns the parameters of a call as JSON. Nodes check them.
export function toJson(params) {
  return JSON.stringify(params, function (name, json) {
    return written(this[name], json, name); // `json` is what the value's toJSON() has returned.
  });
}

function written(value, json, name) {
  if (value instanceof Uint8Array) return toBase64(value);
  if (value instanceof Set) return [...value];
  if (value instanceof Map) return objectOf(value, name);
  if (value instanceof Date) {
    // JSON would make it null, which stands for the default.
    if (Number.isNaN(+value)) throw new TypeError(`${name}: expected a valid Date`);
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
  #components;
  #actorAt;
  #complete;

  // `actorAt` returns the actor with a type and a key. The key is written as in URLs.
  constructor(document, actorAt) {
    for (const [path, item] of Object.entries(document.paths)) {
      this.#methods.set(nameOf(path.slice(1)), item.post);
    }
    this.#components = document.components.schemas;
    this.#actorAt = actorAt;
  }

  // Reads the "params", the "results" or the { error: NAME } of the method with this path, such as
  // "actors/Counter/visits/add". `complete` is false if the schema does not know the method or a
  // field.
  read(part, path, json) {
    this.#complete = true;
    const method = this.#methods.get(nameOf(path));
    const body = part === "params" ? method?.requestBody : method?.responses[200];
    const schema = part.error
      ? method?.["x-troupe-errors"]?.[part.error]
      : body?.content["application/json"].schema;
    const value = this.#convert(schema, json);
    return { value, complete: this.#complete };
  }

  #convert(schema, value) {
    if (schema === undefined) {
      this.#complete = false;
      return value;
    }
    if (schema.$ref) return this.#convert(this.#components[schema.$ref.split("/").pop()], value);
    // At most one of the alternatives changes the value.
    if (schema.anyOf)
      return schema.anyOf.reduce((result, one) => this.#convert(one, result), value);
    if (schema.items && Array.isArray(value)) {
      const items = value.map((item) => this.#convert(schema.items, item));
      return schema.uniqueItems ? new Set(items) : items;
    }
    const keys = schema["x-troupe-keys"];
    if (keys && value !== null) {
      return new Map(
        Object.entries(value).map(([name, item]) => [
          this.#convert(keys, keyNamed(keys, name)),
          this.#convert(schema.additionalProperties, item),
        ]),
      );
    }
    if (schema.properties && value !== null) {
      const fields = new Map(Object.entries(schema.properties));
      return Object.fromEntries(
        Object.entries(value).map(([name, field]) => [
          name,
          this.#convert(fields.get(name), field),
        ]),
      );
    }
    if (typeof value !== "string") return value;
    if (schema.contentEncoding === "base64") return fromBase64(value);
    if (schema.format?.endsWith("int64")) return BigInt(value);
    if (schema.format === "date-time") return dateOf(value);
    if (schema.format === "go-duration") return durationOf(value);
    if (schema.enum?.includes("NaN")) return Number(value);
    if (schema.pattern === "^[^/]+/") return this.#actorNamed(value);
    return value;
  }

  // In the names of actors, bytes that are no visible ASCII characters are written as \x0a, and a
  // backslash is doubled.
  #actorNamed(name) {
    const [type] = name.split("/", 1);
    const key = encodeURIComponent(name.slice(type.length + 1));
    const plain = key.replace(/%5C(?:%5C|x(..))/g, (_, byte = "5C") => `%${byte}`);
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
  return new Date(Number.isNaN(time) ? (sign ? -latestTime : latestTime) : time);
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
