// What waits for an operator: paused runs, dead letters, and workflows that cannot go on.
// docs/runbooks.md says what each action does.
import {
  ActorLink,
  code,
  Facts,
  Fold,
  List,
  Time,
  Title,
  Trouble,
  useActions,
} from "./controls.js";
import { html, useContext } from "./htm-preact.js";
import { useLoaded, usePages } from "./loading.js";
import { change, LONG_LIMIT_MS, Problem, read, SessionContext } from "./requests.js";
import { count, plural } from "./words.js";
import { WorkflowList, workflowsIn } from "./workflows.js";

const LOOK_EVERY_MS = 2000;
const ENTRIES_OF_PAGE = 25;

/**
 * @typedef {import("./htm-preact.js").View} View
 * @typedef {Record<string, any>} Entry A run or a dead letter.
 * @typedef {"runs" | "dead-letters"} Subject
 * @typedef {(words: string, action: string, which: string, question?: string) => View} Button
 */

/** @type {Record<string, string>} */
const DONE = { retry: "Retried", accept: "Accepted", end: "Ended", discard: "Discarded" };

/** @param {Subject} subject @param {string} [which] */
const pathOf = (subject, which) => `/${subject}${which ? `/${encodeURIComponent(which)}` : ""}`;

/** @param {Record<string, any>} report @returns {Entry[]} */
const entriesIn = (report) => report.runs ?? report.dead_letters;

/** A node answers with all entries at once. @param {Entry[]} all @returns {import("./loading.js").Page<Entry>} */
const inPages = (all) => ({
  items: all.slice(0, ENTRIES_OF_PAGE),
  next: all.length > ENTRIES_OF_PAGE ? async () => inPages(all.slice(ENTRIES_OF_PAGE)) : null,
});

/** @param {Subject} subject @param {string} [actor] Without one, those of all actors. */
function useRepairs(subject, actor) {
  const session = useContext(SessionContext);
  const pages = usePages(
    `${subject} ${actor}`,
    async (now) => {
      // What the other shards have said is worth showing if some have not answered.
      const report = await read(now, pathOf(subject, actor), {}, LONG_LIMIT_MS).catch((error) => {
        if (error instanceof Problem && entriesIn(error.body)) return error.body;
        throw error;
      });
      const all = entriesIn(report);
      const unlisted = report.count > all.length ? [`there are ${count(report.count)} in all`] : [];
      // A key that ends with "*" is read as a pattern.
      const entries = all.filter((entry) => !actor?.endsWith("*") || entry.actor === actor);
      return { ...inPages(entries), errors: [...report.errors, ...unlisted] };
    },
    LOOK_EVERY_MS,
  );
  const actions = useActions(pages.reload);
  /** @type {Button} */
  const button = (words, action, which, question) => {
    const work = async () => {
      const report = await change(session, `${pathOf(subject, which)}/${action}`);
      const left = report.skipped > 0 ? ` This does not apply to ${count(report.skipped)}.` : "";
      const noun = subject === "runs" ? "run" : "dead letter";
      const again =
        action === "retry" && report.count > 0 ? " What fails again shows up here again." : "";
      return `${DONE[action]} ${plural(report.count, noun)}.${left}${again}`;
    };
    return html`<button type="button" onClick=${() => actions.run(work, question)}>${words}</button>`;
  };
  return { pages, button, outcome: actions.outcome };
}

/**
 * The list of all entries has no parameters, because they may be large.
 * @param {{subject: Subject, id: string}} props
 */
function Params({ subject, id }) {
  const { value, problem } = useLoaded(`params ${id}`, (session) =>
    read(session, pathOf(subject, id)),
  );
  const params = value && entriesIn(value)[0]?.params;
  return html`<${Trouble} problem=${problem} />${value && (params ? code(JSON.stringify(params)) : "None are known.")}`;
}

/** @param {{subject: Subject, entry: Entry, facts: [string, View][], children: View}} props */
function Row({ subject, entry, facts, children }) {
  /** @type {[string, View][]} */
  const all = [
    ["actor", html`<${ActorLink} actor=${entry.actor} />`],
    ...facts,
    [
      "has done",
      entry.effects.length > 0 &&
        entry.effects.map((/** @type {string} */ one) => html`<p>${one}</p>`),
    ],
  ];
  return html`<li>
    <div>
      <b>${entry.what}</b>
      <${Facts} of=${all} />
      <${Fold} summary="Parameters"><${Params} subject=${subject} id=${entry.id} /><//>
    </div>
    <div class="row">${children}</div>
  </li>`;
}

/** @param {{actor?: string}} props */
export function DeadLetters({ actor }) {
  const { pages, button, outcome } = useRepairs("dead-letters", actor);
  /** @param {Entry} entry */
  const item = (entry) => {
    const mayRetry = entry.effects.length === 0;
    /** @type {[string, View][]} */
    const facts = [
      ["failed at", html`<${Time} at=${entry.failed_at} />`],
      ["caller", entry.caller],
      ["error", entry.error],
      [
        "what to do",
        !mayRetry &&
          "A retry could do its work twice. Finish or undo it by hand, and then discard it.",
      ],
    ];
    const question = `Discard it? troupe will never do this work, so do that only if it is done or not needed:\n\n${entry.what}`;
    return html`<${Row} key=${entry.id} subject="dead-letters" ...${{ entry, facts }}>
      ${mayRetry && button("Retry", "retry", entry.id)} ${button("Discard", "discard", entry.id, question)}
    <//>`;
  };
  const several = !actor && (pages.value?.items.length ?? 0) > 1;
  return html`<section id="dead-letters">
    <h3>Dead letters</h3>
    ${several && button("Retry all", "retry", "*", "Retry all dead letters of the cluster?")} ${outcome}
    <${List} ...${{ pages, item }} empty="None." />
  </section>`;
}

/** @param {{actor?: string}} props */
export function Runs({ actor }) {
  const { pages, button, outcome } = useRepairs("runs", actor);
  /** @param {Entry} entry */
  const item = (entry) => {
    const { id, paused, what } = entry;
    /** @type {[string, View][]} */
    const facts = [
      ["since", html`<${Time} at=${entry.since} />`],
      ["paused", entry.why_paused],
      ["waits for", entry.waits_for],
    ];
    const accept = `Let it go on, as if its replay had done the same as its first execution?\n\n${what}`;
    const end = `End it? Its changes to its own actor are undone, but what it has done elsewhere stays:\n\n${what}`;
    return html`<${Row} key=${id} subject="runs" ...${{ entry, facts }}>
      ${paused && [button("Retry", "retry", id), button("Accept", "accept", id, accept)]} ${button("End", "end", id, end)}
    <//>`;
  };
  return html`<section id="runs">
    <h3>Runs that are paused, or have lasted more than a second</h3>
    ${outcome}
    <${List} ...${{ pages, item }} empty="None." />
  </section>`;
}

export function Repairs() {
  const { types } = useContext(SessionContext);
  /** @param {string} status @param {string} title */
  const workflows = (status, title) =>
    html`<section id=${status}>
      <h3>${title}</h3>
      <${WorkflowList} name=${status} first=${workflowsIn({ status })} empty="None." everyMs=${LOOK_EVERY_MS} />
    </section>`;
  return html`<div class="panel view">
    <${Title}>Repairs<//>
    <${Runs} />
    <${DeadLetters} />
    ${
      types.some((type) => type.workflows) && [
        workflows("stuck", "Stuck workflows"),
        workflows("failing", "Workflows with a step that keeps failing"),
      ]
    }
  </div>`;
}
