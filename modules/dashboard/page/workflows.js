// Workflows: lists the workflows of the cluster by state, and shows one as a timeline of its steps.
//
// A query finds the actors that have a workflow in the wanted state, without activating any. Only
// the actors of one page are then asked for their workflows. A query may have to look at all actors
// of a type, so the list is made only when the user asks for it.
import { ask, findActors, queriesOf } from "./actor_search.js";
import { html, useEffect, useState } from "./htm-preact.js";
import { count, duration, milliseconds, plural } from "./words.js";

const STATES = ["running", "stuck", "failed", "cancelled", "completed"];
const GRADES = { stuck: "bad", failed: "bad", cancelled: "warning", completed: "good" };
const ACTORS_MAX = 10; // On one page.
const OF_ONE_ACTOR_MAX = 10; // Its further workflows come on request.
const STEPS_MAX = 100; // On one page of the timeline.
const LOOK_EVERY_MS = 1000;
const CALL_LIMIT_MS = 5000;

// Calls a read-only method. An actor's name has bytes such as \x0a.
function call({ base, token }, actor, method, params) {
  const [type] = actor.split("/", 1);
  const key = encodeURIComponent(actor.slice(type.length + 1));
  const plain = key.replace(/%5Cx([0-9a-fA-F]{2})/g, "%$1");
  const path = `/actors/${type}/${plain}/${method}?${new URLSearchParams(params)}`;
  return ask(base, path, token, CALL_LIMIT_MS).catch(() => ({ problem: "It does not answer." }));
}

// Returns some workflows of one actor, or `problem`. An empty `status` stands for all.
async function listOf(node, actor, status, after = "") {
  const limit = OF_ONE_ACTOR_MAX + 1;
  const answer = await call(node, actor, "listWorkflows", { status, after, limit });
  const { workflows = [], ...failure } = answer;
  const more = workflows.length === limit;
  return { actor, workflows: workflows.slice(0, OF_ONE_ACTOR_MAX), more, ...failure };
}

// Returns the next actors with their workflows, and in `more` the queries for the page after it.
async function listPage(node, queries, status) {
  const found = await findActors(node.base, queries, node.token, { limit: ACTORS_MAX });
  if (!found.names) return found;
  const actors = await Promise.all(found.names.map((name) => listOf(node, name, status)));
  return { ...found, actors, needs_token: [found, ...actors].some((one) => one.needs_token) };
}

function queriesFor({ text, status }, types) {
  const states = (status ? [status] : STATES).map((one) => `$workflows contains ${one}`);
  return queriesOf(text, types).map(({ where, ...query }) => ({
    ...query,
    where: where ? `(${where}) and (${states.join(" or ")})` : states.join(" or "),
  }));
}

const timeOf = (text) => (text ? Date.parse(text.replace(/(\.\d{3})\d+/, "$1")) : NaN);
const fullTime = (ms) => new Date(ms).toLocaleString("sv"); // As in 2030-01-31 12:00:00.
const lasted = (ms) => (ms < 1 ? "" : ms < 60_000 ? milliseconds(ms) : duration(ms));
const hasEnded = ({ status }) => status !== "running" && status !== "stuck";

function State({ workflow }) {
  const { status, cancelRequested, compensating, unreadSignals, failedCompensations } = workflow;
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

// ---- One workflow

const OUTCOMES = { open: "waits", timedOut: "timed out", dropped: "no longer awaited" };

function entryOfStep(step, end) {
  const { outcome, failedAttempts, error, actor, workflow } = step;
  const due = timeOf(step.due);
  const notes = [
    failedAttempts > 0 && plural(failedAttempts, "failed attempt"),
    error,
    outcome === "open" && due && `${failedAttempts > 0 ? "next attempt" : "until"} ${fullTime(due)}`,
  ];
  const began = timeOf(step.began);
  return {
    began,
    ended: outcome === "open" ? end : timeOf(step.ended) || began,
    name: step.name || step.kind,
    tag: step.compensates && "compensation",
    // A compensation that is "done" would seem to have run.
    outcome: step.kind === "note" ? "noted" : (OUTCOMES[outcome] ?? outcome),
    grade: outcome === "failed" ? "bad" : failedAttempts > 0 ? "warning" : outcome,
    note: notes.filter(Boolean).join("; "),
    other: workflow && { actor, id: workflow },
  };
}

function entryOfSignal({ name, arrived, read, value }) {
  const [began, ended] = [timeOf(arrived), timeOf(arrived)];
  if (!name) return { began, ended, name: "cancellation", outcome: "arrived", grade: "warning" };
  const [outcome, grade] = read ? ["read", "done"] : ["not read", "warning"];
  return { began, ended, name: `signal ${name}`, outcome, grade, note: value };
}

// Returns the steps of one page, and the signals that have arrived meanwhile, in their order.
function entriesOf({ workflow, steps, signals }, now) {
  const end = timeOf(workflow.ended) || now;
  const first = steps[0]?.number > 0 ? timeOf(steps[0].began) : -Infinity;
  const last = steps.at(-1)?.number + 1 < workflow.steps ? timeOf(steps.at(-1).began) : Infinity;
  const arrived = signals.map(entryOfSignal).filter(({ began }) => began >= first && began <= last);
  // A signal comes before the steps that it has caused in the same millisecond.
  const all = [...arrived, ...steps.map((step) => entryOfStep(step, end))];
  return all.sort((a, b) => a.began - b.began);
}

function Steps({ entries, choose }) {
  const first = entries[0].began;
  const whole = Math.max(1, ...entries.map(({ ended }) => ended - first));
  const share = (ms) => `${(100 * Math.max(0, ms)) / whole}%`;
  const item = ({ began, ended, name, tag, outcome, grade, note, other }) =>
    html`<li class=${grade}>
      <time>${fullTime(began)}</time>
      <span>
        ${name} ${tag && html`<span class="tag">${tag}</span>`}
        ${other && html`<button type="button" onClick=${() => choose(other)}>Show workflow</button>`}
        ${note && html`<small>${note}</small>`}
      </span>
      <span class="outcome">${[outcome, lasted(ended - began)].filter(Boolean).join(", ")}</span>
      <span class="bar" aria-hidden="true">
        <i style=${{ left: share(began - first), width: share(ended - began) }}></i>
      </span>
    </li>`;
  return html`<ol class="steps">
    ${entries.map(item)}
  </ol>`;
}

// Keeps asking for the steps from the number `from` on. If that is null, asks for the newest.
function useDescription(node, { actor, id }, from) {
  const [described, setDescribed] = useState(null);
  useEffect(() => {
    let ended = false;
    const look = async (start) => {
      const params = { id, from: start, limit: STEPS_MAX };
      const answer = await call(node, actor, "describeWorkflow", params);
      if (ended) return;
      const { workflow } = answer;
      const next = from ?? (workflow ? Math.max(0, workflow.steps - STEPS_MAX) : start);
      // The end of the history was not known yet, or has moved far.
      const isLate = workflow && Math.abs(next - start) > STEPS_MAX / 2;
      if (!isLate) setDescribed({ ...answer, start });
      if (next === start && (workflow ? hasEnded(workflow) : answer.final)) return;
      setTimeout(() => ended || look(next), isLate ? 0 : LOOK_EVERY_MS);
    };
    look(from ?? 0);
    return () => {
      ended = true;
    };
  }, [node.base, node.token, from]);
  return described;
}

function Timeline({ node, chosen, choose }) {
  const [from, setFrom] = useState(null);
  const described = useDescription(node, chosen, from);
  const title = html`<h3>${chosen.actor} ${chosen.id}</h3>`;
  if (!described?.workflow) {
    return html`<div id="workflow">${title}<p class="notice">${described?.problem}</p></div>`;
  }
  const { workflow, start } = described;
  const entries = entriesOf(described, Date.now());
  const facts = [
    `${workflow.method}, started ${fullTime(timeOf(workflow.started))}`,
    workflow.ended && `ended ${fullTime(timeOf(workflow.ended))}`,
    workflow.generation > 0 && `continued ${plural(workflow.generation, "time")}`,
    workflow.onlySignals && "only a signal can wake it",
  ];
  const turn = (words, to) =>
    html`<button type="button" onClick=${() => setFrom(to)}>${words}</button>`;
  const later = start + 2 * STEPS_MAX < workflow.steps ? start + STEPS_MAX : null;
  return html`<div id="workflow">
    ${title}
    <p><${State} workflow=${workflow} /> <span class="detail">${workflow.detail}</span></p>
    <p class="muted">${facts.filter(Boolean).join(", ")}.</p>
    ${start > 0 && turn(`${count(start)} earlier steps`, Math.max(0, start - STEPS_MAX))}
    ${entries.length > 0 && html`<${Steps} entries=${entries} choose=${choose} />`}
    ${
      entries.length === 0 &&
      workflow.status === "completed" &&
      html`<p class="muted">A workflow that has completed keeps no steps.</p>`
    }
    ${from !== null && start + STEPS_MAX < workflow.steps && turn("Later steps", later)}
  </div>`;
}

// ---- The list

function OfActor({ node, first, status, chosen, choose }) {
  const [{ actor, workflows, more, problem }, setPage] = useState(first);
  const next = async () => setPage(await listOf(node, actor, status, workflows.at(-1).id));
  const item = (workflow) =>
    html`<li>
      <button
        type="button"
        aria-current=${chosen?.actor === actor && chosen.id === workflow.id}
        onClick=${() => choose({ actor, id: workflow.id })}
      >
        <b>${actor} ${workflow.id}</b> <${State} workflow=${workflow} />
        <small>${[workflow.method, workflow.detail].filter(Boolean).join(": ")}</small>
      </button>
    </li>`;
  return html`${workflows.map(item)}
  ${problem && html`<li class="notice">${actor}: ${problem}</li>`}
  ${more && html`<li><button type="button" onClick=${next}>Next workflows of ${actor}</button></li>`}`;
}

// `base` is the URL of the node from which the page reads. `hosted` changes when the hosted types
// may have. Shows nothing unless one of these has workflows.
export function Workflows({ base, hosted }) {
  const [types, setTypes] = useState([]);
  const [token, setToken] = useState("");
  const [wish, setWish] = useState(null); // The text, the status, and the queries of a later page.
  const [page, setPage] = useState(null);
  const [chosen, choose] = useState(null);
  const node = { base, token };

  useEffect(() => {
    ask(base, "/cluster/workflows", "", 3 * CALL_LIMIT_MS).then(
      (answer) => answer.types && setTypes(answer.types),
      () => {}, // The page soon reads from another node.
    );
  }, [base, hosted]);

  useEffect(() => {
    let ended = false;
    setPage(null);
    if (wish) {
      const queries = wish.queries ?? queriesFor(wish, types);
      listPage(node, queries, wish.status).then((answer) => ended || setPage(answer));
    }
    return () => {
      ended = true;
    };
  }, [wish]);

  if (types.length === 0) return null;
  const list = (form, status) => {
    setToken(form.elements.token?.value ?? "");
    setWish({ text: form.elements.text.value, status });
  };
  const submit = (event) => {
    event.preventDefault();
    list(event.target, wish?.status ?? "");
  };
  const tab = (status) =>
    html`<button
      type="button"
      aria-pressed=${wish?.status === status}
      onClick=${(event) => list(event.target.form, status)}
    >
      ${status || "all"}
    </button>`;
  const actors = page?.actors ?? [];
  const nextPage = () => setWish({ ...wish, queries: page.more });
  const isEmpty = page?.actors?.every(({ workflows, problem }) => !workflows.length && !problem);
  return html`<section class="panel workflows">
    <h2>Workflows</h2>
    <form onSubmit=${submit}>
      <div role="group" aria-label="State">${[...STATES, ""].map(tab)}</div>
      <input
        name="text"
        aria-label="Actors"
        placeholder="TYPE/PREFIX where FIELD = VALUE"
        autocomplete="off"
        spellcheck="false"
      />
      ${
        (page?.needs_token || token !== "") &&
        html`<input name="token" type="password" aria-label="Token" placeholder="Token" />`
      }
      <button>List</button>
    </form>
    <div class="both">
      <ul id="workflows" aria-live="polite">
        ${!page && html`<li class="muted">${wish ? "Searching …" : "Choose a state."}</li>`}
        ${page?.problem && html`<li class="notice">${page.problem}</li>`}
        ${isEmpty && html`<li class="muted">No workflow fits.</li>`}
        ${actors.map(
          (first) =>
            html`<${OfActor} key=${first.actor} status=${wish.status} ...${{ node, first, chosen, choose }} />`,
        )}
        ${page?.more?.length > 0 && html`<li><button type="button" onClick=${nextPage}>Next page</button></li>`}
      </ul>
      ${chosen && html`<${Timeline} key=${`${chosen.actor} ${chosen.id}`} ...${{ node, chosen, choose }} />`}
    </div>
  </section>`;
}
