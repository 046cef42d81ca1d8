// The search: finds actors by their type, their key or their state, and workflows by their id.
import { addressOf, addressOfActor } from "./address.js";
import { ActorLink, List, Title } from "./controls.js";
import { html, useContext, useLayoutEffect, useState } from "./htm-preact.js";
import { usePages } from "./loading.js";
import {
  findType,
  LONG_LIMIT_MS,
  pathOf,
  Problem,
  read,
  SessionContext,
  typeOf,
} from "./requests.js";
import { WorkflowList, workflowsIn } from "./workflows.js";

const ACTORS_OF_PAGE = 25; // Of each type.

/**
 * @typedef {import("./requests.js").Session} Session
 * @typedef {{type: string, prefix?: string, where: string, after?: string}} Query
 * @typedef {object} Wish
 * @property {import("./requests.js").ActorType} [type] Without one, `text` is no name of a type.
 * @property {string} text After a type, the beginning of keys. Otherwise a part of a key, or an id.
 * @property {string} where
 */

/** People write the words of a condition as in SQL. @param {string} condition */
const inLowerCase = (condition) =>
  condition.replace(
    /(["'])(?:\\.|(?!\1).)*\1|(?<=^|[\s()])(?<![=<>]\s*)(AND|OR|NOT|CONTAINS)(?=[\s(])/g,
    (all, quote) => (quote ? all : all.toLowerCase()),
  );

/**
 * Reads "TYPE", "TYPE/PREFIX" or another text, each perhaps followed by "where CONDITION".
 * @param {Session} session
 * @param {string} typed
 * @returns {Wish}
 */
export function readWish(session, typed) {
  const [, name, condition = ""] = typed.trim().match(/^(.*?)(?:(?:^|\s+)where\s+(.*))?$/is) ?? [];
  const type = findType(session, typeOf(name));
  return {
    type,
    text: type ? name.slice(typeOf(name).length + 1) : name,
    where: inLowerCase(condition),
  };
}

/** @param {Session} session @param {Wish} wish @returns {Query[]} */
function queriesOf({ types }, { type, text, where }) {
  return (type ? [type] : types.filter(({ state }) => state)).map(({ name, workflows }) => {
    const tests = [
      where && `(${where})`,
      !type && text && `$key contains "${text.replace(/["\\]/g, "\\$&")}"`,
      // Only a condition on workflows also finds the actors that have not saved a state yet.
      workflows && "($workflows contains running or not $workflows contains running)",
    ];
    return { type: name, prefix: type ? text : "", where: tests.filter(Boolean).join(" and ") };
  });
}

/**
 * A condition fits only the types that have its fields, so a refusal counts only if all refuse.
 * @param {Session} session
 * @param {Query[]} queries
 * @returns {Promise<import("./loading.js").Page<string>>}
 */
async function findActors(session, queries) {
  const answers = await Promise.allSettled(
    queries.map(({ type, ...query }) =>
      read(
        session,
        `/actors/${encodeURIComponent(type)}`,
        { ...query, limit: ACTORS_OF_PAGE },
        LONG_LIMIT_MS,
      ),
    ),
  );
  const problems = answers.flatMap((one) =>
    one.status === "rejected" ? [Problem.of(one.reason)] : [],
  );
  if (problems.length > 0 && problems.length === answers.length) throw problems[0];
  const pages = answers.map((one) => (one.status === "fulfilled" ? one.value : { actors: [] }));
  const rest = queries.flatMap((query, i) =>
    pages[i].next ? [{ ...query, after: pages[i].next }] : [],
  );
  return {
    items: pages.flatMap(({ actors }) => actors).map(({ actor }) => actor),
    errors: problems.filter(({ status }) => status !== 422).map(({ message }) => message),
    next: rest.length > 0 ? () => findActors(session, rest) : null,
  };
}

/** @param {{text: string, wish: Wish}} props */
function Actors({ text, wish }) {
  const isName = Boolean(wish.type && wish.text && !wish.where);
  const address = location.hash;
  const pages = usePages(`search ${text}`, async (session) => {
    const exact = isName && (await read(session, pathOf(text)).catch(() => null));
    if (exact && location.hash === address) location.replace(addressOfActor(exact.actor));
    return exact ? { items: [exact.actor] } : findActors(session, queriesOf(session, wish));
  });
  /** @param {string} actor */
  const item = (actor) => html`<li key=${actor}><${ActorLink} actor=${actor} /></li>`;
  const empty = isName
    ? `There is no actor ${text}, and no key begins like that.`
    : "No actor fits.";
  return html`<section id="matches">
    <h3>Actors</h3>
    <${List} ...${{ pages, item, empty }} />
  </section>`;
}

/** @param {{q?: string}} props */
export function Search({ q = "" }) {
  const session = useContext(SessionContext);
  const text = q.trim();
  const wish = readWish(session, text);
  const mayBeId = !wish.where && text && session.types.some(({ workflows }) => workflows);
  return html`<div class="panel view">
    <${Title}>Search for ${text}<//>
    <${Actors} text=${text} wish=${wish} />
    ${
      mayBeId &&
      html`<section id="by-id">
      <h3>Workflows with this id</h3>
      <${WorkflowList} name=${`id ${text}`} first=${workflowsIn({ id: text })} empty="None." />
    </section>`
    }
  </div>`;
}

/** `q` is the text of the search that is shown, if one is. @param {{q?: string}} props */
export function SearchBox({ q }) {
  const [text, setText] = useState(q ?? "");
  useLayoutEffect(() => setText(q ?? ""), [q]);
  /** @param {SubmitEvent & {currentTarget: HTMLFormElement}} event */
  const submit = (event) => {
    event.preventDefault();
    const typed = String(new FormData(event.currentTarget).get("q")).trim();
    if (typed) location.hash = addressOf("search", { q: typed });
  };
  return html`<form role="search" class="row" onSubmit=${submit}>
    <input
      id="search"
      name="q"
      aria-label="Search for an actor or a workflow"
      placeholder="Key, workflow id, or TYPE where FIELD = VALUE"
      autocomplete="off"
      autocapitalize="off"
      spellcheck=${false}
      value=${text}
      onInput=${(/** @type {{target: HTMLInputElement}} */ event) => setText(event.target.value)}
    />
    <button>Search</button>
  </form>`;
}
