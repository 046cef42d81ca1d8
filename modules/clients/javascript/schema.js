// Schema: converts values between JavaScript and the JSON of nodes.
//
// A node describes its types in the document /openapi.json.

// Returns the parameters of a call as JSON. Nodes check them.
export function toJson(params) {
  return JSON.stringify(params, function (name, json) {
    const value = this[name]; // `json` is what the value's method toJSON() has returned.
    if (value instanceof Uint8Array) return toBase64(value);
    if (typeof value === "bigint") {
      return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
    }
    return typeof value === "number" && !Number.isFinite(value) ? String(value) : json;
  });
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
      return value.map((item) => this.#convert(schema.items, item));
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
