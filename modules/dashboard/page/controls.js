// The small parts of which all views are made.
import { addressOf, addressOfActor } from "./address.js";
import { html, useContext, useRef, useState } from "./htm-preact.js";
import { Problem, SessionContext } from "./requests.js";
import { fullTime, timeOf } from "./words.js";

/** @typedef {import("./htm-preact.js").View} View */

/** The heading at which a view begins. @param {{children: View}} props */
export const Title = ({ children }) =>
  html`<h2 class="title" tabindex="-1" data-start>${children}</h2>`;

/** @param {{actor: string}} props */
export const ActorLink = ({ actor }) => html`<a href=${addressOfActor(actor)}>${actor}</a>`;

/** @param {{actor: string, id: string, children: View}} props */
export const WorkflowLink = ({ actor, id, children }) =>
  html`<a href=${addressOf("workflow", { actor, id })}>${children}</a>`;

/** @param {{at: string}} props */
export const Time = ({ at }) => html`<time datetime=${at}>${fullTime(timeOf(at))}</time>`;

/** Names with their values. Leaves out the empty ones. @param {{of: [string, View][]}} props */
export function Facts({ of }) {
  const shown = of.filter(([, value]) => value);
  if (shown.length === 0) return null;
  return html`<dl class="facts">
    ${shown.map(([name, value]) => html`<div key=${name}><dt>${name}</dt><dd>${value}</dd></div>`)}
  </dl>`;
}

/** @param {string | undefined} text */
export const code = (text) => text && html`<code>${text}</code>`;

/**
 * Makes its content only while it is open.
 * @param {{summary: View, id?: string, children: View}} props
 */
export function Fold({ summary, id, children }) {
  const [open, setOpen] = useState(false);
  const toggle = (/** @type {{target: HTMLDetailsElement}} */ event) => setOpen(event.target.open);
  return html`<details id=${id} onToggle=${toggle}>
    <summary>${summary}</summary>
    ${open && children}
  </details>`;
}

function TokenForm() {
  const { setToken } = useContext(SessionContext);
  /** @param {SubmitEvent & {currentTarget: HTMLFormElement}} event */
  const submit = (event) => {
    event.preventDefault();
    setToken(String(new FormData(event.currentTarget).get("token")));
  };
  return html`<form class="row" onSubmit=${submit}>
    <input name="token" type="password" aria-label="Token" placeholder="Token" autocomplete="off" />
    <button>Use this token</button>
  </form>`;
}

/** Says why a request has failed, and asks for a token if that may help. @param {{problem?: Problem}} props */
export function Trouble({ problem }) {
  if (!problem) return null;
  return html`<div class="problem" role="alert">
    <p>${problem.message}</p>
    ${[401, 403].includes(problem.status) && html`<${TokenForm} />`}
  </div>`;
}

/**
 * A list that is loaded page by page. Its button stays when it has no more to give, so that the
 * focus stays, too.
 * @template T
 * @param {{pages: import("./loading.js").Pages<T>, item: (item: T) => View, empty: string}} props
 */
export function List({ pages: { value, problem, more }, item, empty }) {
  if (!value)
    return problem ? html`<${Trouble} problem=${problem} />` : html`<p class="muted">Loading …</p>`;
  const { items, errors = [], next, pages } = value;
  const isEmpty = items.length === 0 && !next && errors.length === 0 && !problem;
  return html`<${Trouble} problem=${problem} />
    ${errors.length > 0 && html`<p class="problem">This list may be incomplete: ${errors[0]}</p>`}
    ${isEmpty && html`<p class="muted">${empty}</p>`}
    <ul class="entries">
      ${items.map(item)}
    </ul>
    ${
      (next || pages > 1) &&
      html`<button type="button" aria-disabled=${String(!next)} onClick=${() => next && more()}>
      ${next ? "Show more" : "That is all"}
    </button>`
    }`;
}

/**
 * @typedef {object} Actions
 * @property {(work: () => Promise<View>, question?: string) => void} run Asks the question, runs the
 *   work unless other work runs, and shows what it resolves to.
 * @property {View} outcome Put this into the view.
 */

/**
 * For the buttons of one section. A button may vanish by its own success, so the focus goes to the
 * outcome.
 * @param {() => void} [then] Called after each action.
 * @returns {Actions}
 */
export function useActions(then) {
  const { base } = useContext(SessionContext);
  const [last, setLast] = useState(/** @type {{said?: View, problem?: Problem}} */ ({}));
  const busy = useRef(false);
  const place = useRef(/** @type {HTMLElement | null} */ (null));
  /** @type {Actions["run"]} */
  const run = async (work, question) => {
    if (busy.current || (question && !confirm(question))) return;
    busy.current = true;
    setLast({ said: "Working …" });
    try {
      setLast({ said: await work() });
    } catch (error) {
      setLast({ problem: Problem.of(error) });
    }
    busy.current = false;
    place.current?.focus();
    then?.();
  };
  const elsewhere = html`<a href=${`${base}/${location.hash}`}>Open this view on another node</a>`;
  const outcome = html`<div class="outcome-of-action" ref=${place} tabindex="-1" role="status">
    ${last.said}
    <${Trouble} problem=${last.problem} />
    ${last.problem?.final === false && html`<p>It may have taken effect all the same.</p>`}
    ${last.problem?.status === 0 && base && elsewhere}
  </div>`;
  return { run, outcome };
}
