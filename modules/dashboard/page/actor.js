// The view of one actor: all that it has, and the forms to call it and to mend its state.
import { CallForm } from "./call_form.js";
import { code, Facts, Fold, List, Time, Title, Trouble } from "./controls.js";
import { html, useContext, useState } from "./htm-preact.js";
import { useLoaded, usePages } from "./loading.js";
import { PatchForm } from "./patch_form.js";
import { DeadLetters, Runs } from "./repairs.js";
import { findType, pathOf, read, SessionContext, typeOf } from "./requests.js";
import { plural } from "./words.js";
import { WorkflowList, workflowsOf } from "./workflows.js";

const LOOK_EVERY_MS = 1000;
const ENTRIES_OF_PAGE = 50;

/**
 * @typedef {import("./htm-preact.js").View} View
 * @typedef {Record<string, any>} Fields Those of the answer to GET /actors/TYPE/KEY.
 */

/** @param {{actor: string, name: string, from: string}} props */
function MapEntries({ actor, name, from }) {
  /** @type {(session: import("./requests.js").Session, after?: string) => Promise<import("./loading.js").Page<Fields>>} */
  const load = async (session, after) => {
    const query = { map: name, ...(after ? { after } : { from }), limit: ENTRIES_OF_PAGE };
    const { entries, next } = await read(session, pathOf(actor), query);
    return { items: entries, next: next && (() => load(session, next)) };
  };
  const pages = usePages(JSON.stringify(["map", actor, name, from]), load, 5 * LOOK_EVERY_MS);
  /** @param {Fields} entry */
  const item = ({ key, value }) =>
    html`<li class="pair">
      <b>${typeof key === "string" ? key : JSON.stringify(key)}</b>${code(JSON.stringify(value))}
    </li>`;
  return html`<${List} ...${{ pages, item }} empty="There is no such entry." />`;
}

/** @param {{actor: string, name: string}} props */
function StoredMap({ actor, name }) {
  const [from, setFrom] = useState("");
  /** @param {SubmitEvent & {currentTarget: HTMLFormElement}} event */
  const submit = (event) => {
    event.preventDefault();
    setFrom(String(new FormData(event.currentTarget).get("from")));
  };
  return html`<form class="row" onSubmit=${submit}>
      <input name="from" aria-label="First key" placeholder="First key" autocapitalize="off" />
      <button>Begin there</button>
    </form>
    <${MapEntries} key=${from} ...${{ actor, name, from }} />`;
}

/** Shows nothing without items. @param {{id: string, title: string, items: View[]}} props */
const Part = ({ id, title, items }) =>
  items.length > 0 &&
  html`<section id=${id}>
    <h3>${title}</h3>
    <ul class="entries">
      ${items}
    </ul>
  </section>`;

/** @param {{found: Fields, reload: () => void}} props */
function Contents({ found, reload }) {
  const { actor, node, shard, followers, state, version } = found;
  const replicas = followers.length > 0 ? `, with followers on ${followers.join(" and ")}` : "";
  /** @param {Fields} map */
  const ofMap = ({ name, size }) =>
    html`<li key=${name}>
      <${Fold} summary=${`${name}: ${plural(size, "entry", "entries")}`}><${StoredMap} ...${{ actor, name }} /><//>
    </li>`;
  /** @param {Fields} reminder */
  const ofReminder = ({ name, due, repeats }) =>
    html`<li>
      <div><b>${name}</b><${Facts} of=${[
        ["due", html`<${Time} at=${due} />`],
        ["repeats", repeats],
      ]} /></div>
    </li>`;
  /** @param {Fields} record */
  const ofPatch = ({ at, by, reason, patch, before }) => {
    const facts = [
      ["at", html`<${Time} at=${at} />`],
      ["by", by],
      ["before", code(JSON.stringify(before))],
      ["after", code(JSON.stringify(patch))],
    ];
    return html`<li><div><b>${reason}</b><${Facts} of=${facts} /></div></li>`;
  };
  return html`<p class="muted">${node ? `Runs on ${node}` : "Cannot run now"}, in shard ${shard}${replicas}.</p>
    <section id="state">
      <h3>State</h3>
      ${
        state === null
          ? html`<p class="muted">It has saved none.</p>`
          : html`<pre tabindex="0" role="group" aria-label="State">${JSON.stringify(state, null, 2)}</pre>
            <${Fold} id="patch" summary="Change the state"><${PatchForm} ...${{ actor, state, version, reload }} /><//>`
      }
    </section>
    <${Part} id="maps" title="Maps" items=${found.maps.map(ofMap)} />
    <${Part} id="reminders" title="Reminders" items=${found.reminders.map(ofReminder)} />
    <${Part} id="patches" title="Changes by operators" items=${found.patches.map(ofPatch)} />`;
}

/** @param {{actor: string}} props */
export function Actor({ actor }) {
  const type = findType(useContext(SessionContext), typeOf(actor));
  const { value, problem, reload } = useLoaded(
    `actor ${actor}`,
    (session) => read(session, pathOf(actor)),
    LOOK_EVERY_MS,
  );
  const isMissing = problem?.body.exists === false;
  const name = type ? type.name + actor.slice(typeOf(actor).length) : actor;
  return html`<div class="panel view" id="actor">
    <${Title}>${value?.actor ?? actor}<//>
    ${isMissing ? html`<p class="problem">There is no such actor.</p>` : html`<${Trouble} problem=${problem} />`}
    ${value && html`<${Contents} found=${value} reload=${reload} />`}
    ${
      type?.workflows &&
      (value || problem) &&
      !isMissing &&
      html`<section id="its-workflows">
      <h3>Workflows</h3>
      <${WorkflowList} name=${`of ${name}`} first=${workflowsOf(name)} empty="None." everyMs=${2 * LOOK_EVERY_MS} />
    </section>`
    }
    ${
      type &&
      html`<${DeadLetters} actor=${name} />
      <${Runs} actor=${name} />
      <section>
        <${Fold} id="call" summary=${isMissing ? "Call a method, which may create the actor" : "Call a method"}>
          <${CallForm} actor=${name} reload=${reload} />
        <//>
      </section>`
    }
  </div>`;
}
