// ActorSearch: lists actors by type, prefix and a condition, and shows the state of one and where it runs.
import { html, useEffect, useState } from "./htm-preact.js";

const LOOK_EVERY_MS = 1000;
const TYPING_PAUSE_MS = 150; // The search begins when the user has not typed for this long.
const NODE_LIMIT_MS = 2000;
const QUERY_LIMIT_MS = 30_000;
const MATCHES = { limit: 20, counts: true };

// Sends a request to the node with this URL. The page's own node has the URL "".
export async function ask(base, path, token, limit = NODE_LIMIT_MS) {
  const answer = await fetch(base + path, {
    credentials: base ? "include" : "same-origin",
    headers: token ? { Authorization: `Bearer ${token}` } : {},
    signal: AbortSignal.timeout(limit),
  });
  const body = await answer.json();
  if (answer.ok) return body;
  const needs_token = answer.status === 401 || (answer.status === 403 && token !== "");
  return { problem: body.detail, final: answer.status < 500, needs_token };
}

// Returns an actor's state, or `problem` with the reason. `final` says that it is useless to ask
// again, and `needs_token` that a token may help.
async function look(base, actor, token) {
  const slash = actor.indexOf("/");
  if (slash < 1) return { problem: "Expected TYPE/KEY, such as Counter/visits.", final: true };
  const path = [actor.slice(0, slash), actor.slice(slash + 1)].map(encodeURIComponent).join("/");
  return ask(base, `/actors/${path}`, token).catch(() => ({
    problem: "The node does not answer. Trying again …",
  }));
}

// Returns the queries for "TYPE/PREFIX where CONDITION". A text without a slash means the types
// that have this name or a name with it, and else the beginning of a key of any type.
export function queriesOf(text, types) {
  const [, name, where = ""] = text.match(/^(.*?)(?:\s+where\s+(.*))?$/s);
  const slash = name.indexOf("/");
  if (slash >= 0) return [{ type: name.slice(0, slash), prefix: name.slice(slash + 1), where }];
  const lower = name.trim().toLowerCase();
  const same = types.filter((type) => type.toLowerCase() === lower);
  const named = same.length > 0 ? same : types.filter((type) => type.toLowerCase().includes(lower));
  if (named.length > 0) return named.map((type) => ({ type, prefix: "", where }));
  return types.map((type) => ({ type, prefix: name, where }));
}

// Returns a page of names, the queries for the next page in `more`, and the first problem. `limit`
// is for each query. `count` is wrong without `counts`, which may take a look at all actors.
export async function findActors(base, queries, token, { limit, counts = false }) {
  const one = async ({ type, ...query }) => {
    const path = `/actors/${encodeURIComponent(type)}?${new URLSearchParams(query)}`;
    const get = (rest) =>
      ask(base, path + rest, token, QUERY_LIMIT_MS).catch(() => ({
        problem: "The node does not answer.",
      }));
    const page = await get(`&limit=${limit}`);
    if (!page.actors) return page;
    const more = page.next ? [{ type, ...query, after: page.next }] : [];
    const names = page.actors.map(({ actor }) => actor);
    const asksAgain = counts && (page.next || query.after);
    return { names, more, count: asksAgain ? (await get("&count")).count : names.length };
  };
  const answers = await Promise.all(queries.map(one));
  const told = answers.filter((answer) => answer.names);
  const failed = answers.find(({ problem }) => problem && !problem.endsWith("keep no state"));
  if (told.length === 0) return failed ?? answers[0] ?? { problem: "No node hosts actors." };
  return {
    ...failed,
    names: told.flatMap(({ names }) => names),
    more: told.flatMap(({ more }) => more),
    count: told.reduce((sum, { count }) => sum + count, 0),
  };
}

function Found({ found }) {
  const followers =
    found.followers.length > 0 && `, with followers on ${found.followers.join(" and ")}`;
  const state = found.state === null ? "no state yet" : JSON.stringify(found.state, null, 2);
  return html`<div id="found">
    <p>
      <b>${found.actor}</b>${found.node ? " runs on " : " cannot run now"}<b>${found.node}</b>
      ${`, in shard ${found.shard}`}${followers}.
    </p>
    <pre tabindex="0" aria-label="State">${state}</pre>
  </div>`;
}

function Matches({ names, more, count, setActor, showMore }) {
  if (names.length === 0) return html`<p class="muted" id="matches">No actor fits.</p>`;
  const match = (name) =>
    html`<li><button type="button" onClick=${() => setActor(name)}>${name}</button></li>`;
  const rest = Number.isFinite(count) ? `${count.toLocaleString("en")} in all` : "and more";
  return html`<ul id="matches">
    ${names.map(match)}
    ${more.length > 0 && html`<li class="muted">${rest}</li>`}
    ${more.length > 0 && html`<li><button type="button" onClick=${showMore}>Next page</button></li>`}
  </ul>`;
}

// `base` is the URL of the node from which the page reads, and `types` has the names of all types.
// Calls `onShard` with the number of the actor's shard.
export function ActorSearch({ base, types, actor, setActor, onShard }) {
  const [text, setText] = useState(actor);
  const [token, setToken] = useState("");
  const [found, setFound] = useState(null); // What is known about `actor`.
  const [matches, setMatches] = useState(null); // Actors that fit `text`.
  useEffect(() => setText(actor), [actor]);

  useEffect(() => {
    let ended = false;
    const lookAgain = async () => {
      const answer = await look(base, actor, token);
      if (ended) return;
      setFound(answer);
      onShard(answer.shard ?? null);
      if (!answer.final) setTimeout(() => ended || lookAgain(), LOOK_EVERY_MS);
    };
    setFound(null);
    onShard(null);
    if (actor) lookAgain();
    return () => {
      ended = true;
    };
  }, [actor, base, token]);

  useEffect(() => {
    setMatches(null);
    if (text === "" || text === actor) return undefined;
    let ended = false;
    const timer = setTimeout(async () => {
      const answer = await findActors(base, queriesOf(text, types), token, MATCHES);
      if (!ended) setMatches(answer);
    }, TYPING_PAUSE_MS);
    return () => {
      ended = true;
      clearTimeout(timer);
    };
  }, [text, actor, token]);

  const showMore = async () => {
    const page = await findActors(base, matches.more, token, MATCHES);
    setMatches((now) => (now === matches ? { ...page, count: matches.count } : now));
  };
  const submit = (event) => {
    event.preventDefault();
    setToken(event.target.elements.token?.value ?? "");
    const names = matches?.names ?? [];
    if (names.length > 1 && !names.includes(text)) {
      document.querySelector("#matches button").focus(); // The user can choose one.
    } else {
      setActor(names.length === 1 ? names[0] : text.trim());
    }
  };
  const clear = (event) => {
    if (event.key !== "Escape") return;
    setText("");
    setActor("");
  };
  const shown = matches ?? found;
  const needsToken = shown?.needs_token || token !== "";
  return html`<form role="search" onSubmit=${submit}>
      <label for="actor">Actor</label>
      <input
        id="actor"
        placeholder="TYPE/PREFIX where FIELD = VALUE"
        autocomplete="off"
        spellcheck="false"
        value=${text}
        onInput=${(event) => setText(event.target.value)}
        onKeyDown=${clear}
      />
      ${
        needsToken &&
        html`<label for="token">Token</label>
          <input id="token" name="token" type="password" autocomplete="off" />`
      }
      <button>Show state</button>
    </form>
    <div aria-live="polite">
      ${shown?.problem && html`<p class="notice" id="problem">${shown.problem}</p>`}
      ${matches?.names && html`<${Matches} ...${{ ...matches, setActor, showMore }} />`}
      ${!matches && found && !found.problem && html`<${Found} found=${found} />`}
    </div>`;
}
