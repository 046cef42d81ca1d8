// CallForm: calls a method of an actor. Its fields come from the cluster's OpenAPI document.
import { code, Trouble, useActions } from "./controls.js";
import { html, useContext, useRef, useState } from "./htm-preact.js";
import { useLoaded } from "./loading.js";
import {
  change,
  LONG_LIMIT_MS,
  pathOf,
  Problem,
  read,
  SessionContext,
  typeOf,
} from "./requests.js";

/**
 * @typedef {Record<string, any>} Schema
 * @typedef {object} Field
 * @property {string} name
 * @property {"text" | "integer" | "boolean" | "choice" | "json"} kind
 * @property {string} hint
 * @property {string[]} choices
 * @property {unknown} fallback Its default value, if the schema sets one.
 * @property {boolean} secret
 */

/** By the type in JSON Schema. @type {Record<string, Field["kind"] | undefined>} */
const KINDS = { string: "text", integer: "integer", boolean: "boolean" };

/** Leaves out the alternatives of a type, such as null. @param {Schema} api @param {Schema} schema @returns {Schema} */
function plainOf(api, schema) {
  if (schema.$ref) return plainOf(api, api.components.schemas[schema.$ref.split("/").at(-1)]);
  return schema.anyOf ? plainOf(api, schema.anyOf[0]) : schema;
}

/** @param {Schema} api @param {string} name @param {Schema} schema @returns {Field} */
function fieldOf(api, name, schema) {
  const plain = plainOf(api, schema);
  const [type] = [plain.type].flat();
  const kind = plain.enum ? "choice" : (KINDS[type] ?? "json");
  const members = plain.properties ? ` with ${Object.keys(plain.properties).join(", ")}` : "";
  const form = plain.description ?? plain.format ?? plain.contentEncoding ?? "text";
  return {
    name,
    kind,
    hint: kind === "json" ? `${type}${members}, as JSON` : form,
    choices: plain.enum ?? [],
    fallback: schema.default,
    secret: schema["x-troupe-secret"] === true,
  };
}

/** @param {Schema} api @param {string} type @returns {Map<string, Field[]>} */
function methodsOf(api, type) {
  const prefix = `/actors/${type}/{key}/`;
  const methods = new Map();
  for (const [path, item] of Object.entries(/** @type {Schema} */ (api.paths))) {
    if (!path.startsWith(prefix)) continue;
    const { properties } = item.post.requestBody.content["application/json"].schema;
    const fields = Object.entries(properties).map(([name, schema]) => fieldOf(api, name, schema));
    methods.set(path.slice(prefix.length), fields);
  }
  return methods;
}

/**
 * Returns the parameters as JSON. It passes on what was typed, because JavaScript would round a
 * large number.
 * @param {Field[]} fields
 * @param {FormData} form
 */
function paramsOf(fields, form) {
  const members = fields.flatMap(({ name, kind }) => {
    const typed = String(form.get(`field ${name}`) ?? "");
    if (kind === "boolean") return `"${name}":${typed !== ""}`;
    if (typed === "") return [];
    if (kind !== "json")
      return `"${name}":${JSON.stringify(kind === "integer" ? typed.trim() : typed)}`;
    try {
      JSON.parse(typed);
    } catch {
      throw new Problem(`field ${name}: expected JSON, such as [1, 2] or {"name": "ann"}`, 400);
    }
    return `"${name}":${typed}`;
  });
  return `{${members.join(",")}}`;
}

/** @param {{field: Field}} props */
function Input({ field: { name, kind, hint, choices, fallback, secret } }) {
  const common = { name: `field ${name}`, autocomplete: "off", autocapitalize: "off" };
  const placeholder =
    fallback === undefined || fallback === "" ? hint : `${hint}, by default ${fallback}`;
  let input = html`<input ...${common} type=${secret ? "password" : "text"} placeholder=${placeholder} />`;
  if (kind === "boolean")
    input = html`<input ...${common} type="checkbox" defaultChecked=${fallback === true} />`;
  if (kind === "choice") {
    input = html`<select ...${common}>
      <option value="">${fallback ? `by default ${fallback}` : "the default"}</option>
      ${choices.map((choice) => html`<option>${choice}</option>`)}
    </select>`;
  }
  return html`<label><span>${name}</span>${input}</label>`;
}

// crypto.randomUUID() exists only with HTTPS, and on localhost.
const newKey = () => crypto.getRandomValues(new Uint32Array(4)).join("-");

/** @param {{actor: string, reload: () => void}} props */
export function CallForm({ actor, reload }) {
  const session = useContext(SessionContext);
  const api = useLoaded("openapi", (now) => read(now, "/openapi.json", {}, LONG_LIMIT_MS));
  const [method, setMethod] = useState("");
  const { run, outcome } = useActions(reload);
  // The call whose outcome is unknown. If the user sends it again, it takes effect only once.
  const open = useRef({ call: "", key: "" });
  if (!api.value) return html`<${Trouble} problem=${api.problem} />`;
  const methods = methodsOf(api.value, typeOf(actor));
  if (methods.size === 0) {
    const problem = new Problem(`You may call no method of ${typeOf(actor)}.`, 403);
    return html`<${Trouble} problem=${problem} />`;
  }
  const fields = methods.get(method);

  /** @param {FormData} form */
  const call = async (form) => {
    const body = paramsOf(fields ?? [], form);
    if (open.current.call !== method + body) open.current = { call: method + body, key: newKey() };
    try {
      const results = await change(session, `${pathOf(actor)}/${method}`, {
        body,
        key: open.current.key,
      });
      open.current.call = "";
      return html`${method} has answered ${code(JSON.stringify(results))}`;
    } catch (error) {
      if (Problem.of(error).final) open.current.call = "";
      throw error;
    }
  };
  /** @param {SubmitEvent & {currentTarget: HTMLFormElement}} event */
  const submit = (event) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget);
    run(() => call(form));
  };
  // The answer may come between the two clicks of a double click.
  const clickOnce = (/** @type {MouseEvent} */ event) => event.detail > 1 && event.preventDefault();
  return html`<form class="fields" onSubmit=${submit}>
      <label>
        <span>Method</span>
        <select value=${method} onChange=${(/** @type {{target: HTMLSelectElement}} */ event) => setMethod(event.target.value)}>
          <option value="">Choose one</option>
          ${[...methods.keys()].map((name) => html`<option value=${name}>${name}</option>`)}
        </select>
      </label>
      ${fields?.map((field) => html`<${Input} key=${`${method} ${field.name}`} field=${field} />`)}
      ${fields && html`<button onClick=${clickOnce}>Call ${method}</button>`}
    </form>
    ${outcome}`;
}
