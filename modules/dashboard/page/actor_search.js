// ActorSearch: finds actors by a part of their name, and shows the state of one and where it runs.
import { html, useEffect, useState } from "./htm-preact.js";

const LOOK_EVERY_MS = 1000;
const TYPING_PAUSE_MS = 150; // The search begins when the user has not typed for this long.
const NODE_LIMIT_MS = 2000;
const MATCHES_MAX = 20;

// Sends a request to the node with this URL. The page's own node has the URL "".
async function ask(base, path, token) {
  const answer = await fetch(base + path, {
    credentials: base ? "include" : "same-origin",
    headers: token ? { Authorization: `Bearer ${token}` } : {},
    signal: AbortSignal.timeout(NODE_LIMIT_MS),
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

// Asks all nodes for actors, because each node knows only those of which it has a copy.
async function find(bases, text, token) {
  const path = `/actors?find=${encodeURIComponent(text)}`;
  const answers = await Promise.all(bases.map((base) => ask(base, path, token).catch(() => null)));
  const told = answers.filter((answer) => answer?.actors);
  const problem = answers.find((answer) => answer?.problem);
  if (told.length === 0) return problem ?? { problem: "No node answers." };
  const names = [...new Set(told.flatMap(({ actors }) => actors))].sort();
  const all = told.every((answer) => answer.all) && names.length <= MATCHES_MAX;
  return { names: names.slice(0, MATCHES_MAX), all };
}

function Found({ found }) {
  const backups = found.backups.length > 0 && `, with backups on ${found.backups.join(" and ")}`;
  const state = found.state === null ? "no state yet" : JSON.stringify(found.state, null, 2);
  return html`<div id="found">
    <p>
      <b>${found.actor}</b>${found.node ? " runs on " : " cannot run now"}<b>${found.node}</b>
      ${`, in shard ${found.shard}`}${backups}.
    </p>
    <pre tabindex="0" aria-label="State">${state}</pre>
  </div>`;
}

function Matches({ names, all, setActor }) {
  if (names.length === 0) return html`<p class="muted" id="matches">No actor has such a name.</p>`;
  const match = (name) =>
    html`<li><button type="button" onClick=${() => setActor(name)}>${name}</button></li>`;
  return html`<ul id="matches">
    ${names.map(match)}${!all && html`<li class="muted">and more</li>`}
  </ul>`;
}

// `base` is the URL of the node from which the page reads, and `bases` has the URLs of all nodes.
// Calls `onShard` with the number of the actor's shard.
export function ActorSearch({ base, bases, actor, setActor, onShard }) {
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
      const answer = await find(bases, text, token);
      if (!ended) setMatches(answer);
    }, TYPING_PAUSE_MS);
    return () => {
      ended = true;
      clearTimeout(timer);
    };
  }, [text, actor, token]);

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
        placeholder="a part of TYPE/KEY"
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
      ${matches?.names && html`<${Matches} ...${matches} setActor=${setActor} />`}
      ${!matches && found && !found.problem && html`<${Found} found=${found} />`}
    </div>`;
}
