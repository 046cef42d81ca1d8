// PatchForm: lets an operator edit the state of an actor, shows the difference, and sends it as a
// JSON merge patch (RFC 7386).
import { code, useActions } from "./controls.js";
import { html, useContext, useState } from "./htm-preact.js";
import { change, pathOf, Problem, SessionContext } from "./requests.js";

const HIDDEN = JSON.stringify("<secret>");

/** @typedef {{path: string[], before: unknown, after: unknown}} Difference */

/** @param {unknown} value @returns {value is Record<string, unknown>} */
const isObject = (value) => typeof value === "object" && value !== null && !Array.isArray(value);

/** @param {unknown} before @param {unknown} after @param {string[]} path @returns {Difference[]} */
function differences(before, after, path = []) {
  if (!isObject(before) || !isObject(after))
    return JSON.stringify(before) === JSON.stringify(after) ? [] : [{ path, before, after }];
  const [old, edited] = [new Map(Object.entries(before)), new Map(Object.entries(after))];
  const names = new Set([...old.keys(), ...edited.keys()]);
  return [...names].flatMap((name) =>
    differences(old.get(name), edited.get(name), [...path, name]),
  );
}

/** @param {Difference[]} all */
function patchOf(all) {
  const patch = Object.create(null); // A key of a map may be "__proto__".
  for (const { path, after } of all) {
    const parent = path
      .slice(0, -1)
      .reduce((object, name) => (object[name] ??= Object.create(null)), patch);
    parent[path[path.length - 1]] = after ?? null;
  }
  return patch;
}

/** @param {unknown} before @param {string} text @returns {{all: Difference[], mistake?: string}} */
function readEdit(before, text) {
  let after;
  try {
    after = JSON.parse(text);
  } catch (error) {
    return {
      all: [],
      mistake: `This is not JSON: ${error instanceof Error ? error.message : error}`,
    };
  }
  if (!isObject(after)) return { all: [], mistake: "A state is an object." };
  const all = differences(before, after);
  // A patch replaces a list as a whole.
  const hidden = all.find((one) => JSON.stringify(one.after ?? null).includes(HIDDEN));
  if (hidden)
    return { all, mistake: `This would overwrite the secrets in ${hidden.path.join(".")}.` };
  const rounded = all.find(
    (one) => Number.isInteger(one.after) && Math.abs(Number(one.after)) >= 2 ** 53,
  );
  return {
    all,
    mistake: rounded && `Put the number for ${rounded.path.join(".")} in quotes, or it is rounded.`,
  };
}

/** @param {{actor: string, state: unknown, version: string, reload: () => void}} props */
export function PatchForm({ actor, state, version, reload }) {
  const session = useContext(SessionContext);
  // From the first keystroke on, the form stays with the version that the user has seen.
  const [edit, setEdit] = useState(
    /** @type {{state: unknown, version: string, text: string} | null} */ (null),
  );
  const [reason, setReason] = useState("");
  const [by, setBy] = useState("");
  const { run, outcome } = useActions(reload);
  const seen = edit ?? { state, version, text: JSON.stringify(state, null, 2) };
  const { all, mistake } = readEdit(seen.state, seen.text);
  const isReady = all.length > 0 && !mistake;

  const send = async () => {
    const body = JSON.stringify({ version: seen.version, reason, by, patch: patchOf(all) });
    await change(session, pathOf(actor), { method: "PATCH", body }).catch((error) => {
      if (Problem.of(error).status !== 409) throw error;
      throw new Problem(
        "The actor has changed since you began, so nothing was applied. Begin again.",
        409,
      );
    });
    setEdit(null);
    setReason("");
    return "The state is changed.";
  };
  /** @param {SubmitEvent} event */
  const submit = (event) => {
    event.preventDefault();
    if (isReady) run(send);
  };
  const shown = (/** @type {unknown} */ value) =>
    value === undefined ? "nothing" : code(JSON.stringify(value));
  /** @param {Difference} difference */
  const item = ({ path, before, after }) =>
    html`<li class="pair">
      <b>${path.join(".")}</b><span><del>${shown(before)}</del> becomes <ins>${shown(after)}</ins></span>
    </li>`;
  return html`<form class="fields" onSubmit=${submit}>
      <label>
        <span>New state</span>
        <textarea
          rows=${Math.min(16, seen.text.split("\n").length + 1)}
          autocapitalize="off"
          spellcheck=${false}
          value=${seen.text}
          onInput=${(/** @type {{target: HTMLTextAreaElement}} */ event) => setEdit({ ...seen, text: event.target.value })}
        ></textarea>
      </label>
      <div id="difference">
        <ul class="entries">
          ${all.map(item)}
        </ul>
        ${mistake && html`<p class="problem">${mistake}</p>`}
        ${seen.version !== version && html`<p class="problem">The actor has changed since you began.</p>`}
      </div>
      <label>
        <span>Reason</span>
        <input
          required
          placeholder="Stays in the actor's record, such as a ticket"
          value=${reason}
          onInput=${(/** @type {{target: HTMLInputElement}} */ event) => setReason(event.target.value)}
        />
      </label>
      <label>
        <span>Your name</span>
        <input
          placeholder="Counts only without a token or a certificate"
          value=${by}
          onInput=${(/** @type {{target: HTMLInputElement}} */ event) => setBy(event.target.value)}
        />
      </label>
      <div class="row">
        <button aria-disabled=${String(!isReady)}>Apply this difference</button>
        <button type="button" onClick=${() => setEdit(null)}>Begin again</button>
      </div>
    </form>
    ${outcome}`;
}
