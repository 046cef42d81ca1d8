// Readers: converts the JSON of nodes to the types of the schema.
//
// Each type is compiled once into a function, or into none if JSON already has its values. A
// function changes nothing, and returns its value itself if nothing in that needs converting.
import { dateOf, durationOf, fromBase64 } from "./scalars.js";

const exactMost = 2n ** 53n; // A number would round larger integers.
export const longIntegers = new Set(["Int64", "UInt64"]); // The names of their components.

export class IntegerRangeError extends RangeError {}

/**
 * @typedef {any} Json A value in JSON, or a JSON schema.
 *
 * @typedef {object} Reading What is being read.
 * @property {string} path Of the method.
 * @property {boolean} hasRun The value is a result.
 * @property {boolean} complete Becomes false if the schema does not know a value.
 *
 * @typedef {(value: Json, field: string | undefined, reading: Reading) => unknown} Reader
 *   `field` is the name of the field that has the value, which may be null.
 */

export class Readers {
  #components;
  #actorAt;
  /** @type {Map<Json, Reader | null>} */
  #compiled = new Map();

  /**
   * @param {Record<string, Json>} components
   * @param {(type: string, key: string) => unknown} actorAt The key is written as in URLs.
   */
  constructor(components, actorAt) {
    this.#components = components;
    this.#actorAt = actorAt;
  }

  /**
   * @param {Json} schema Is undefined if the type is not known.
   * @returns {Reader | null}
   */
  of(schema) {
    let reader = this.#compiled.get(schema);
    if (reader === undefined) this.#compiled.set(schema, (reader = this.#compile(schema)));
    return reader;
  }

  /**
   * @param {Json} schema
   * @returns {Reader | null}
   */
  #compile(schema) {
    if (schema === undefined) return unknown;
    const component = schema.$ref?.split("/").pop();
    if (longIntegers.has(component)) return schema["x-troupe-bigint"] ? bigint : exactNumber;
    if (component) return this.of(this.#components[component]);
    if (schema.anyOf) return inTurn(schema.anyOf.map((/** @type {Json} */ one) => this.of(one)));
    if (schema.items) return (schema.uniqueItems ? setReader : listReader)(this.of(schema.items));
    const keys = schema["x-troupe-keys"];
    if (keys) return mapReader(keys, this.of(keys), this.of(schema.additionalProperties));
    if (schema.properties) {
      /** @type {Map<string, Reader | null>} */
      const fields = new Map();
      const reader = structReader(fields);
      this.#compiled.set(schema, reader); // A struct can have fields of its own type.
      for (const [name, field] of Object.entries(schema.properties)) fields.set(name, this.of(field));
      return reader;
    }
    if (schema.contentEncoding === "base64") return textReader(fromBase64);
    if (schema.format === "date-time") return textReader(dateOf);
    if (schema.format === "go-duration") return textReader(durationOf);
    if (schema.enum?.includes("NaN")) return real;
    if (schema.pattern === "^[^/]+/") return textReader((name) => this.#actorAt(...partsOfName(name)));
    return null;
  }
}

/**
 * Returns the type of an actor, and its key as in URLs. In the names of actors, bytes that are no
 * visible ASCII characters are written as \x0a, and so is a backslash.
 * @param {string} name
 * @returns {[string, string]}
 */
export function partsOfName(name) {
  const [type] = name.split("/", 1);
  const key = encodeURIComponent(name.slice(type.length + 1));
  return [type, key.replace(/%5Cx([0-9a-fA-F]{2})/g, "%$1")];
}

/** @type {Reader} */
function unknown(value, _, reading) {
  reading.complete = false;
  return value;
}

/** @type {Reader} */
function real(value) {
  return typeof value === "string" ? Number(value) : value;
}

/** @type {Reader} */
function exactNumber(json, field, reading) {
  if (Number.isSafeInteger(json) || json === null) return json;
  const value = BigInt(json);
  if (isExact(value)) return Number(value);
  throw beyondNumbers(value, field, reading, "Mark the field with $Troupe.bigint in the schema");
}

/**
 * In JSON, an integer beyond 2^53 is a string. As a number, it has been rounded already.
 * @type {Reader}
 */
function bigint(json, field, reading) {
  if (json === null) return json;
  const value = BigInt(json);
  if (typeof json === "string" || isExact(value)) return value;
  throw beyondNumbers(value, field, reading, "Pass a bigint");
}

/** @param {bigint} value */
function isExact(value) {
  return -exactMost <= value && value <= exactMost;
}

/**
 * @param {bigint} value
 * @param {string | undefined} field
 * @param {Reading} reading
 * @param {string} advice
 */
function beyondNumbers(value, field, { path, hasRun }, advice) {
  return new IntegerRangeError(
    `${path}: field ${field}: ${value} is beyond 2^53, where a number is not exact. ` +
      `${advice}.${hasRun ? " The call has run." : ""}`,
  );
}

/**
 * @param {(text: string) => unknown} convert
 * @returns {Reader}
 */
function textReader(convert) {
  return (value) => (typeof value === "string" ? convert(value) : value);
}

/**
 * At most one of the alternatives changes a value.
 * @param {(Reader | null)[]} alternatives
 */
function inTurn(alternatives) {
  return alternatives.reduce((first, next) =>
    first && next
      ? (value, field, reading) => next(first(value, field, reading), field, reading)
      : (first ?? next),
  );
}

/**
 * @param {Reader | null} readItem
 * @returns {Reader | null}
 */
function listReader(readItem) {
  if (readItem === null) return null;
  return (items, field, reading) => {
    if (!Array.isArray(items)) return items;
    let out = items;
    for (let i = 0; i < items.length; ++i) {
      const item = readItem(items[i], field, reading);
      if (item === items[i]) continue;
      if (out === items) out = items.slice();
      out[i] = item;
    }
    return out;
  };
}

/**
 * @param {Reader | null} readItem
 * @returns {Reader}
 */
function setReader(readItem) {
  return (items, field, reading) => {
    if (!Array.isArray(items)) return items;
    return new Set(readItem ? items.map((item) => readItem(item, field, reading)) : items);
  };
}

/**
 * @param {Json} keys The schema of the keys.
 * @param {Reader | null} readKey
 * @param {Reader | null} readItem
 * @returns {Reader}
 */
function mapReader(keys, readKey, readItem) {
  return (entries, field, reading) => {
    if (entries === null) return entries;
    const out = new Map();
    for (const name of Object.keys(entries)) {
      const key = keyNamed(keys, name);
      out.set(
        readKey ? readKey(key, field, reading) : key,
        readItem ? readItem(entries[name], field, reading) : entries[name],
      );
    }
    return out;
  };
}

/**
 * Returns the key of a map as JSON would have it as a value. Enums and long integers have a $ref.
 * @param {Json} schema
 * @param {string} name
 */
function keyNamed(schema, name) {
  if (schema.type === "boolean") return name === "true";
  if (!(schema.$ref || schema.type === "integer") || !/^-?\d+$/.test(name)) return name;
  return name.length < 16 || isExact(BigInt(name)) ? Number(name) : name;
}

/**
 * @param {Map<string, Reader | null>} fields
 * @returns {Reader}
 */
function structReader(fields) {
  return (value, _, reading) => {
    let out = value;
    for (const name in value) {
      const read = fields.get(name);
      if (read === null) continue;
      if (read === undefined) {
        if (Object.hasOwn(value, name)) reading.complete = false;
        continue;
      }
      const json = value[name];
      const field = read(json, name, reading);
      if (field === json) continue;
      if (out === value) out = { ...value };
      out[name] = field;
    }
    return out;
  };
}
