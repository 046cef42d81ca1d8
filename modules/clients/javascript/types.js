// Types: describes the actors and topics of a cluster in TypeScript.

// `document` is the document that nodes serve at /openapi.json.
export function typesOf(document) {
  const actors = {};
  const topics = {};
  for (const [path, { post }] of Object.entries(document.paths)) {
    if (post === undefined) continue; // This path is for reading a topic.
    const [, kind, type, , method] = path.split("/");
    const params = typeOf(schemaIn(post.requestBody), false);
    const results = typeOf(schemaIn(post.responses[200]), true);
    if (kind === "topics") (topics[type] ??= []).push(`${method}: ${params};`);
    else (actors[type] ??= []).push(`${method}: Method<${params}, ${results}>;`);
  }
  const structs = Object.entries(document.components.schemas)
    .filter(([name]) => name !== "Problem" && !integers.has(name))
    .map(([name, schema]) => {
      return `export type ${identifier(name)} = ${typeOf(schema, !name.endsWith(".Input"))};\n`;
    });
  return `// The actors and topics of a troupe cluster. Written by \`npx troupe-client types\`.
import type { Actor, Integer, Method, Ref, RefParam } from "troupe-client";

declare module "troupe-client" {
  interface Actors {${members(actors, "Actor & ")}}
  interface Topics {${members(topics, "")}}
}
${structs.join("")}`;
}

function members(types, base) {
  const all = Object.entries(types).map(
    ([type, lines]) => `\n    ${type}: ${base}{\n      ${lines.join("\n      ")}\n    };`,
  );
  return all.length > 0 ? `${all.join("")}\n  ` : "";
}

const integers = new Set(["Int64", "UInt64"]); // Components for integers that may be above 2^53.
const schemaIn = (body) => body.content["application/json"].schema;
const identifier = (name) => name.replaceAll(".", "");

function typeOf(schema, isResult) {
  const inner = (one) => typeOf(one, isResult);
  if (schema.$ref) {
    const name = schema.$ref.split("/").pop();
    return integers.has(name) ? "Integer" : identifier(name);
  }
  if (schema.anyOf) {
    const types = new Set(schema.anyOf.map(inner));
    // In parameters, null stands for the default value, as does a field that is left out.
    if (!isResult) types.delete("null");
    return [...types].join(" | ");
  }
  if (schema.enum?.includes("NaN")) return "number";
  if (schema.enum) return schema.enum.map((name) => JSON.stringify(name)).join(" | ");
  if (schema.format?.endsWith("int64")) return "Integer";
  if (schema.contentEncoding === "base64") return "Uint8Array";
  if (schema.pattern === "^[^/]+/") {
    const type = JSON.stringify(schema.description.match(/interface (.+)$/)?.[1] ?? "");
    return isResult ? `Ref<${type}> | null` : `RefParam<${type}>`;
  }
  if (schema.type === "array") return `Array<${inner(schema.items)}>`;
  if (schema.type === "integer") return "number";
  if (schema.type !== "object") return schema.type;
  const fields = Object.entries(schema.properties).map(([name, field]) => {
    return `${name}${schema.required?.includes(name) ? "" : "?"}: ${inner(field)}`;
  });
  return fields.length > 0 ? `{ ${fields.join("; ")} }` : "{}";
}
