// Types: describes the actors and topics of a cluster in TypeScript.
import { longIntegers } from "./readers.js";

// `document` is the document that nodes serve at /openapi.json.
export function typesOf(document) {
  const { schemas } = document.components;
  const actors = {};
  const topics = {};
  const messages = {};
  const indexes = {};
  const errors = new Set();
  const structs = new Map();
  // Defines a struct or an enum when it is first used, and returns its name.
  const named = (component, isResult) => {
    const name = identifier(isResult ? component.replace(/\.Input$/, "") : component);
    if (!structs.has(name)) {
      structs.set(name, ""); // A struct can have fields of its own type.
      structs.set(name, `export type ${name} = ${write(schemas[component], isResult)};\n`);
    }
    return name;
  };
  const write = (schema, isResult) => typeOf(schema, isResult, named);
  for (const [path, { get, post }] of Object.entries(document.paths)) {
    const [, kind, type, index, method] = path.split("/");
    if (kind === "indexes") {
      const [by, from] = ["by", "from"].map((name) => get.parameters.find((p) => p.name === name));
      const order = from ? `; order: ${write(from.schema, false)}` : "";
      (indexes[type] ??= []).push(`${index}: { by: Required<${write(schemaIn(by), false)}>${order} };`);
    }
    if (post === undefined) continue;
    const params = write(schemaIn(post.requestBody), false);
    if (kind === "topics") {
      (topics[type] ??= []).push(`${method}: ${params};`);
      (messages[type] ??= []).push(`${method}: ${write(schemaIn(post.requestBody), true)};`);
    } else {
      const results = write(schemaIn(post.responses[200]), true);
      (actors[type] ??= []).push(`${method}: Method<${params}, ${results}>;`);
    }
    for (const [name, error] of Object.entries(post["x-troupe-errors"] ?? {})) {
      errors.add(` ${JSON.stringify(name)}: ${write(error, true)};`);
    }
  }
  // Within `declare module`, the package's own names would hide structs such as Message.
  return `// The actors and topics of a troupe cluster. Written by \`troupe-client types\`.
import type { ${imported.join(", ")} } from "troupe-client";

declare module "troupe-client" {
  interface Actors extends _Actors {}
  interface Topics extends _Topics {}
  interface TopicMessages extends _Messages {}
  interface Indexes extends _Indexes {}
  interface Errors extends _Errors {}
}
interface _Actors {${members(actors, "Actor & ")}}
interface _Topics {${members(topics, "")}}
interface _Messages {${members(messages, "")}}
interface _Indexes {${members(indexes, "")}}
interface _Errors {${[...errors].join("")} }
${[...structs.values()].join("")}`;
}

function members(types, base) {
  const all = Object.entries(types).map(
    ([type, lines]) => `\n  ${type}: ${base}{\n    ${lines.join("\n    ")}\n  };`,
  );
  return all.length > 0 ? `${all.join("")}\n` : "";
}

const schemaIn = (body) => body.content["application/json"].schema;
const componentOf = (schema) => schema.$ref?.split("/").pop();
const imported = [
  ...["Actor", "Duration", "Method", "Ref"],
  ...["DurationParam", "MapParam", "RefParam", "SetParam"],
];
const taken = new Set([...imported, "Array", "Date", "Map", "Required", "Set", "Uint8Array"]);
// Names in schemas have no underscores.
const identifier = (name) => (taken.has(name) ? `${name}_` : name.replace(/\W/g, "_"));

// A message of a topic has the schema of parameters, but readers get it in the form of results.
function typeOf(schema, isResult, named) {
  const inner = (one) => typeOf(one, isResult, named);
  if (schema["x-troupe-bigint"]) return isResult ? "bigint" : "bigint | number";
  if (longIntegers.has(componentOf(schema))) return "number";
  if (schema.$ref) return named(componentOf(schema), isResult);
  if (schema["x-troupe-optional"]) return `${inner(schema.anyOf[0])} | null`;
  const format = schema.anyOf?.[0].format;
  if (format === "date-time") return isResult ? "Date" : "Date | string";
  if (format === "go-duration") return isResult ? "Duration" : "DurationParam";
  if (schema.anyOf) {
    const types = new Set(schema.anyOf.map(inner));
    types.delete("null"); // For a parameter, it is the same as leaving it out.
    return [...types].join(" | ");
  }
  if (schema.enum?.includes("NaN")) return "number";
  if (schema.enum) return schema.enum.map((name) => `"${name}"`).join(" | ") || "never";
  if (schema.contentEncoding === "base64") return "Uint8Array";
  if (schema.pattern === "^[^/]+/") {
    const type = JSON.stringify(schema.description.match(/interface (.+)$/)?.[1] ?? "");
    return isResult ? `Ref<${type}> | null` : `RefParam<${type}> | null`;
  }
  const kind = isResult ? "" : "Param";
  const keys = schema["x-troupe-keys"];
  if (keys) return `Map${kind}<${inner(keys)}, ${inner(schema.additionalProperties)}>`;
  if (schema.uniqueItems) return `Set${kind}<${inner(schema.items)}>`;
  if (schema.type === "array") return `Array<${inner(schema.items)}>`;
  if (schema.type === "integer") return "number";
  if (schema.type !== "object") return schema.type;
  const union = schema.not?.anyOf.flatMap((pair) => pair.required) ?? [];
  const isThere = (name) =>
    schema.additionalProperties === false ? !union.includes(name) : schema.required?.includes(name);
  const fields = Object.entries(schema.properties).map(([name, field]) => {
    return `${name}${isResult && isThere(name) ? "" : "?"}: ${inner(field)}`;
  });
  return fields.length > 0 ? `{ ${fields.join("; ")} }` : "{}";
}
