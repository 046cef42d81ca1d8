// Lists of workflows: those of the cluster by their status, and the list that other views share.
import { addressOf } from "./address.js";
import { List, Title, useActions, WorkflowLink } from "./controls.js";
import { html, useContext } from "./htm-preact.js";
import { usePages } from "./loading.js";
import { change, LONG_LIMIT_MS, pathOf, read, SessionContext } from "./requests.js";
import { readWish } from "./search.js";
import { fullTime, plural, timeOf, withLocalTimes } from "./words.js";

const STATUSES = ["running", "failing", "stuck", "failed", "cancelled", "completed"];
/** @type {Record<string, string>} */
const GRADES = { stuck: "bad", failed: "bad", failing: "warning", completed: "good" };
const WORKFLOWS_OF_PAGE = 25;

/**
 * @typedef {import("./requests.js").Session} Session
 * @typedef {Record<string, any>} Workflow A WorkflowInfo of workflows.capnp, with its actor.
 * @typedef {(session: Session, after?: string) => Promise<import("./loading.js").Page<Workflow>>} Source
 */

/** @param {Workflow} workflow */
export const hasEnded = ({ status }) => status !== "running" && status !== "stuck";

/** @param {Record<string, string | undefined>} filter As for GET /workflows. @returns {Source} */
export const workflowsIn = (filter) => async (session, after) => {
  const query = { ...filter, after, limit: WORKFLOWS_OF_PAGE };
  const { workflows, errors, next } = await read(session, "/workflows", query, 2 * LONG_LIMIT_MS);
  return { items: workflows, errors, next: next && (() => workflowsIn(filter)(session, next)) };
};

/** @param {string} actor @returns {Source} */
export const workflowsOf = (actor) => async (session, after) => {
  const query = { after, limit: WORKFLOWS_OF_PAGE + 1 };
  const { workflows } = await read(session, `${pathOf(actor)}/listWorkflows`, query);
  const items = workflows
    .slice(0, WORKFLOWS_OF_PAGE)
    .map((/** @type {Workflow} */ one) => ({ ...one, actor }));
  const hasMore = workflows.length > WORKFLOWS_OF_PAGE;
  return { items, next: hasMore ? () => workflowsOf(actor)(session, items.at(-1).id) : null };
};

/** @param {{workflow: Workflow}} props */
export function State({ workflow }) {
  const { failing, cancelRequested, compensating, unreadSignals, failedCompensations } = workflow;
  const status = failing && workflow.status === "running" ? "failing" : workflow.status;
  const tags = [
    cancelRequested && !hasEnded(workflow) && "being cancelled",
    compensating && "compensating",
    unreadSignals > 0 && plural(unreadSignals, "unread signal"),
    failedCompensations > 0 && plural(failedCompensations, "failed compensation"),
  ];
  return html`<span class="flow-state">
    <span><i class="dot ${GRADES[status] ?? ""}" aria-hidden="true"></i>${status}</span>
    ${tags.filter(Boolean).map((tag) => html`<span class="tag">${tag}</span>`)}
  </span>`;
}

/** @param {Session} session @param {Workflow} workflow @param {string} method */
export const callFor = (session, { actor, id }, method) =>
  change(session, `${pathOf(actor)}/${method}`, { body: JSON.stringify({ id }) });

/** @param {{workflow: Workflow, actions: import("./controls.js").Actions}} props */
export function RetryButton({ workflow, actions }) {
  const session = useContext(SessionContext);
  if (workflow.status !== "stuck" && !workflow.failing) return null;
  const retry = async () => {
    const { wasStuck } = await callFor(session, workflow, "retryStuckWorkflow");
    const name = `Workflow ${workflow.id} of ${workflow.actor}`;
    return wasStuck ? `${name} is tried again now.` : `${name} has gone on by itself.`;
  };
  return html`<button type="button" onClick=${() => actions.run(retry)}>Retry now</button>`;
}

/** @param {{name: string, first: Source, empty: string, everyMs?: number}} props */
export function WorkflowList({ name, first, empty, everyMs }) {
  const pages = usePages(`workflows ${name}`, first, everyMs);
  const actions = useActions(pages.reload);
  /** @param {Workflow} workflow */
  const item = (workflow) => {
    const { actor, id, method, started, detail } = workflow;
    return html`<li key=${JSON.stringify([actor, id])}>
      <div>
        <${WorkflowLink} actor=${actor} id=${id}><b>${id}</b> of ${actor}<//>
        <${State} workflow=${workflow} />
        <small>${method || "The retry of a dead letter"}, started ${fullTime(timeOf(started))}</small>
        ${detail && html`<small>${withLocalTimes(detail)}</small>`}
      </div>
      <${RetryButton} ...${{ workflow, actions }} />
    </li>`;
  };
  return html`${actions.outcome}<${List} ...${{ pages, item, empty }} />`;
}

/** @param {{status?: string, q?: string}} props */
export function Workflows({ status = "", q = "" }) {
  const { type, text, where } = readWish(useContext(SessionContext), q);
  const filter = { status, where, ...(type ? { type: type.name, prefix: text } : { id: text }) };
  /** @param {string} one */
  const tab = (one) =>
    html`<a href=${addressOf("workflows", { status: one, q })} aria-current=${one === status && "page"}>
      ${one || "all"}
    </a>`;
  /** @param {SubmitEvent & {currentTarget: HTMLFormElement}} event */
  const submit = (event) => {
    event.preventDefault();
    location.hash = addressOf("workflows", {
      status,
      q: String(new FormData(event.currentTarget).get("q")),
    });
  };
  return html`<div class="panel view" id="workflows">
    <${Title}>Workflows<//>
    <nav class="tabs" aria-label="Status">${["", ...STATUSES].map(tab)}</nav>
    <form class="row" onSubmit=${submit}>
      <input
        name="q"
        aria-label="Filter"
        placeholder="An id, or TYPE/PREFIX where FIELD = VALUE"
        autocomplete="off"
        autocapitalize="off"
        defaultValue=${q}
      />
      <button>Filter</button>
    </form>
    <${WorkflowList} name=${`${status} ${q}`} first=${workflowsIn(filter)} empty="No workflow fits." everyMs=${10_000} />
  </div>`;
}
