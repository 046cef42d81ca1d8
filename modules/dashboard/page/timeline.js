// The view of one workflow: its arguments and its result, and its steps and signals as a timeline.
import { addressOf } from "./address.js";
import {
  ActorLink,
  code,
  Facts,
  Time,
  Title,
  Trouble,
  useActions,
  WorkflowLink,
} from "./controls.js";
import { html, useContext, useState } from "./htm-preact.js";
import { useLoaded } from "./loading.js";
import { pathOf, read, SessionContext } from "./requests.js";
import {
  count,
  duration,
  fullTime,
  milliseconds,
  plural,
  timeOf,
  withLocalTimes,
} from "./words.js";
import { callFor, hasEnded, RetryButton, State } from "./workflows.js";

const STEPS_OF_PAGE = 100;
const LOOK_EVERY_MS = 1000;
/** @type {Record<string, string>} */
const OUTCOMES = { open: "waits", timedOut: "timed out", dropped: "no longer awaited" };

/**
 * @typedef {import("./htm-preact.js").View} View
 * @typedef {Record<string, any>} Fields Those of a struct of workflows.capnp.
 * @typedef {object} Entry
 * @property {number} began
 * @property {number} ended
 * @property {View} name
 * @property {string} outcome
 * @property {string} grade
 * @property {[string, View][]} facts
 */

/** @param {number} ms */
const lasted = (ms) => (ms < 1 ? "" : ms < 60_000 ? milliseconds(ms) : duration(ms));

/** @param {string} json */
const unlessEmpty = (json) => (json === "{}" ? "" : json);

/** @param {Fields} step @returns {[string, string]} Its outcome in words, and its grade. */
function outcomeOf({ kind, outcome, failedAttempts }) {
  if (kind === "note") return ["only noted", "noted"]; // If it runs, that is another step.
  if (outcome === "failed" || outcome === "refused") return [outcome, "bad"];
  if (outcome === "open" && failedAttempts > 0) return ["is retried", "warning"];
  return [OUTCOMES[outcome] ?? outcome, outcome];
}

/** @param {Fields} step @param {number} end @returns {Entry} */
function entryOfStep(step, end) {
  const { request, status, failedAttempts, actor, workflow } = step;
  const [outcome, grade] = outcomeOf(step);
  const began = timeOf(step.began);
  const isOpen = step.outcome === "open";
  return {
    began,
    ended: isOpen ? end : timeOf(step.ended) || began,
    name: html`${step.name || step.kind} ${step.compensates && html`<span class="tag">compensation</span>`}`,
    outcome,
    grade,
    facts: [
      ["request", code(request)],
      [request ? "body" : "arguments", code(unlessEmpty(step.arguments))],
      ["status", status > 0 && html`<b class="status">${status}</b>`],
      ["answer", code(unlessEmpty(step.answer))],
      ["attempts", failedAttempts > 0 && `${count(failedAttempts)} failed`],
      // The error of an earlier attempt would make a step that has an answer look failed.
      ["error", (isOpen || step.outcome === "failed") && step.error],
      [
        failedAttempts > 0 ? "next attempt" : "until",
        isOpen && step.due && html`<${Time} at=${step.due} />`,
      ],
      [
        "workflow",
        workflow &&
          html`<${WorkflowLink} actor=${actor} id=${workflow}>${workflow} of ${actor}<//>`,
      ],
    ],
  };
}

/** @param {Fields} signal @returns {Entry} */
function entryOfSignal({ name, arrived, read: wasRead, value }) {
  const times = { began: timeOf(arrived), ended: timeOf(arrived) };
  if (!name)
    return { ...times, name: "cancellation", outcome: "arrived", grade: "warning", facts: [] };
  const [outcome, grade] = wasRead ? ["read", "done"] : ["not read", "warning"];
  return {
    ...times,
    name: `signal ${name} arrives`,
    outcome,
    grade,
    facts: [["arguments", code(value)]],
  };
}

/**
 * Returns the steps of one page, and the signals that have arrived meanwhile, in their order.
 * @param {{workflow: Fields, steps: Fields[], signals: Fields[]}} described
 */
function entriesOf({ workflow, steps, signals }) {
  const end = timeOf(workflow.ended) || Date.now();
  const last = steps.at(-1);
  const from = steps[0]?.number > 0 ? timeOf(steps[0].began) : -Infinity;
  const to = last && last.number + 1 < workflow.steps ? timeOf(last.began) : Infinity;
  const arrived = signals.map(entryOfSignal).filter(({ began }) => began >= from && began <= to);
  // A signal comes before the steps that it has caused in the same millisecond.
  return [...arrived, ...steps.map((step) => entryOfStep(step, end))].sort(
    (a, b) => a.began - b.began,
  );
}

/** @param {{entries: Entry[]}} props */
function Steps({ entries }) {
  const first = entries[0].began;
  const whole = Math.max(1, ...entries.map(({ ended }) => ended - first));
  const share = (/** @type {number} */ ms) => `${(100 * Math.max(0, ms)) / whole}%`;
  /** @param {Entry} entry */
  const item = ({ began, ended, name, outcome, grade, facts }) =>
    html`<li class=${grade}>
      <time>${fullTime(began)}</time>
      <div class="what">${name}</div>
      <span class="outcome">${[outcome, lasted(ended - began)].filter(Boolean).join(", ")}</span>
      <span class="bar" aria-hidden="true">
        <i style=${{ left: share(began - first), width: share(ended - began) }}></i>
      </span>
      <${Facts} of=${facts} />
    </li>`;
  return html`<ol class="steps">
    ${entries.map(item)}
  </ol>`;
}

/** @param {{workflow: Fields, reload: () => void}} props */
function Buttons({ workflow, reload }) {
  const session = useContext(SessionContext);
  const actions = useActions(reload);
  /** @param {string} words @param {string} method @param {string} question */
  const button = (words, method, question) => {
    const work = () => callFor(session, workflow, method).then(() => "It undoes its steps now.");
    return html`<button type="button" onClick=${() => actions.run(work, question)}>${words}</button>`;
  };
  const undoes = `Its compensations will run, and workflow ${workflow.id} cannot go on afterwards.`;
  return html`<div class="row">
      <${RetryButton} ...${{ workflow, actions }} />
      ${workflow.status === "running" && !workflow.ending && button("Cancel it", "cancelWorkflow", `Cancel it? ${undoes}`)}
      ${workflow.status === "stuck" && button("Compensate it", "compensateWorkflow", `Give it up? ${undoes}`)}
    </div>
    ${actions.outcome}`;
}

/**
 * Reads the steps from the number `from` on. If that is null, reads the newest.
 * @param {import("./requests.js").Session} session
 * @param {{actor: string, id: string, from: number | null}} wanted
 */
async function describe(session, { actor, id, from }) {
  const ask = (/** @type {number} */ start) =>
    read(session, `${pathOf(actor)}/describeWorkflow`, { id, from: start, limit: STEPS_OF_PAGE });
  const described = await ask(from ?? 0);
  const start = from ?? Math.max(0, described.workflow.steps - STEPS_OF_PAGE);
  return start === (from ?? 0) ? described : ask(start);
}

/** @param {{actor?: string, id?: string}} props */
export function Timeline({ actor = "", id = "" }) {
  const [from, setFrom] = useState(/** @type {number | null} */ (null));
  const key = JSON.stringify(["workflow", actor, id]);
  const { value, problem, reload } = useLoaded(
    key,
    (session) => describe(session, { actor, id, from }),
    LOOK_EVERY_MS,
  );
  const title = html`<${Title}>Workflow ${id} of <${ActorLink} actor=${actor} /><//>`;
  if (!value)
    return html`<div class="panel view" id="workflow">${title}<${Trouble} problem=${problem} /></div>`;

  const workflow = { ...value.workflow, actor };
  const entries = entriesOf(value);
  const start = value.steps[0]?.number ?? 0;
  const later = workflow.steps - start - value.steps.length;
  /** @param {number} steps @param {string} words @param {number | null} to */
  const turn = (steps, words, to) => {
    const go = () => {
      setFrom(to);
      reload();
    };
    return html`<button type="button" aria-disabled=${String(steps === 0)} onClick=${() => steps > 0 && go()}>
      ${plural(steps, words)}
    </button>`;
  };
  const repairs = html`<a href=${addressOf("repairs")}>Repairs</a>`;
  /** @type {[string, View][]} */
  const facts = [
    ["method", workflow.method],
    ["arguments", code(value.arguments)],
    ["result", code(value.result)],
    [hasEnded(workflow) ? "reason" : "now", withLocalTimes(workflow.detail)],
    ["started", html`<${Time} at=${workflow.started} />`],
    ["ended", workflow.ended && html`<${Time} at=${workflow.ended} />`],
    [
      "continued",
      workflow.generation > 0 &&
        `${plural(workflow.generation, "time")}; these are its latest steps`,
    ],
    ["wakes", workflow.onlySignals && "only by a signal"],
    [
      "not undone",
      workflow.failedCompensations > 0 &&
        html`Each failed compensation has become a dead letter. Those that still wait are under ${repairs}.`,
    ],
  ];
  return html`<div class="panel view" id="workflow">
    ${title}<${Trouble} problem=${problem} />
    <p><${State} workflow=${workflow} /></p>
    <${Facts} of=${facts} />
    <${Buttons} ...${{ workflow, reload }} />
    ${
      workflow.steps > STEPS_OF_PAGE &&
      html`<div class="row">
      ${turn(start, "earlier step", Math.max(0, start - STEPS_OF_PAGE))}
      ${turn(later, "later step", later > STEPS_OF_PAGE ? start + STEPS_OF_PAGE : null)}
    </div>`
    }
    ${entries.length > 0 && html`<${Steps} entries=${entries} />`}
    ${entries.length === 0 && !value.arguments && html`<p class="muted">Its history is not kept.</p>`}
  </div>`;
}
