// The overview of a cluster, and the headline that says what is wrong with it.
import { addressOf } from "./address.js";
import { html, useState } from "./htm-preact.js";
import { Chart, Figures, Shards } from "./pictures.js";
import { notePublicPorts, PublicPorts } from "./public_port.js";
import { TopActors } from "./top_actors.js";
import { count, duration, fullTime, milliseconds, percent, plural, rate, timeOfDay } from "./words.js";

const SAMPLES_MAX = 600; // Five minutes.
const FRESH_MS = 15_000; // How long a shard that a node has taken over is shown as new.
const EVENTS_SHOWN = 8;

const Dot = ({ grade }) => html`<i class="dot ${grade}" aria-hidden="true"></i>`;

// ---- What is wrong

// Only the notice of a node tells of workflows that are stuck or keep failing.
const mayNeedRepairs = ({ paused_runs, dead_letters, nodes }) =>
  paused_runs.count + dead_letters.count > 0 || nodes.some(({ notice }) => notice);

// If `brief`, it has only the worst finding, so that the view below is in sight.
export function Headline({ report, received, lost, brief }) {
  if (!report && !lost) return html`<div class="headline"><h1>Connecting …</h1></div>`;
  let findings = report ? report.findings : [];
  if (lost) {
    const next = lost.others.length > 0 ? "is trying another node" : "is trying again";
    const one = `${lost.node} does not answer. This page has read from it, and ${next}`;
    const none = `No node answers. This page shows what was known at ${timeOfDay(received)}`;
    const text = lost.all && report ? none : one;
    findings = [{ grade: "bad", text }, ...findings.filter(({ grade }) => grade !== "good")];
  }
  const sentence = ({ grade, text }) => html`<${Dot} grade=${grade} />${text}.`;
  const withCommands = (text) =>
    text.split("`").map((part, i) => (i % 2 ? html`<code>${part}</code>` : part));
  const advice = (one) =>
    one.advice && html`<span class="muted"> ${withCommands(one.advice)}.</span>`;
  const [first, ...rest] = brief ? findings.slice(0, 1) : findings;
  const repairs = html`<a href=${addressOf("repairs")}>See the work that waits or keeps failing</a>`;
  return html`<div class="headline ${first.grade} ${brief ? "brief" : ""}" role="status">
    <h1 tabindex="-1" data-start=${!brief || null}>${sentence(first)}</h1>
    ${!brief && first.advice && html`<p>${advice(first)}</p>`}
    ${
      rest.length > 0 &&
      html`<ul>
        ${rest.map((one) => html`<li>${sentence(one)}${advice(one)}</li>`)}
      </ul>`
    }
    ${!brief && report && mayNeedRepairs(report.status) && html`<p>${repairs}</p>`}
    ${
      lost &&
      html`<p>
        ${lost.others.map(({ name, base }) => html`<a href=${`${base}/${location.hash}`}>Open the page of ${name}</a>`)}
      </p>`
    }
  </div>`;
}

// ---- Calls

// Returns the type whose calls take longest. Over all calls, the many quick ones of a type such as
// Topic would hide how long users wait.
const slowestOf = ({ types }) =>
  types.reduce((a, b) => (b.median_ms > a.median_ms ? b : a), { median_ms: 0, p99_ms: 0 });

function Charts({ calls, shards, samples, marks }) {
  const errors = calls.failed + calls.refused;
  const unit = (ms) => (ms === 0 ? "0" : milliseconds(ms).replace(/\.0+ /, " "));
  const slowest = slowestOf(calls);
  const common = { samples, marks };
  return html`<div class="charts">
    <${Figures}
      title="Calls per second"
      figures=${[
        [rate(calls.calls), "answered"],
        // Calls that wait have no error yet, and a figure of 0 would say that all is well.
        shards.frozen > 0
          ? [`${shards.frozen} of ${shards.total}`, "shards serve no write", "bad"]
          : [rate(errors), "with an error", errors > 0 ? "bad" : ""],
      ]}
    >
      <${Chart}
        ...${common}
        unit=${rate}
        least=${5}
        lines=${[
          { key: "calls", colour: "primary" },
          { key: "errors", colour: "bad" },
        ]}
      />
    <//>
    <${Figures}
      title=${`Latency of the slowest type${slowest.type ? `: ${slowest.type}` : ""}`}
      figures=${[
        [milliseconds(slowest.median_ms), "median"],
        [milliseconds(slowest.p99_ms), "p99"],
      ]}
    >
      <${Chart}
        ...${common}
        unit=${unit}
        least=${1}
        lines=${[
          { key: "p99_ms", colour: "primary" },
          { key: "median_ms", colour: "muted" },
        ]}
      />
    <//>
    <${Figures}
      title="Calls in progress"
      figures=${[[count(calls.unanswered), "waiting or running"]]}
    >
      <${Chart}
        ...${common}
        unit=${count}
        least=${5}
        lines=${[{ key: "unanswered", colour: "primary" }]}
      />
    <//>
  </div>`;
}

function Types({ types, hosted }) {
  const busiest = [...types].sort((a, b) => b.calls - a.calls || a.type.localeCompare(b.type));
  const durable = new Set(hosted.filter((type) => type.durable).map((type) => type.name));
  const heads = ["type", "calls/s", "median", "p99", "in progress", "errors/s"];
  const row = ({ type, calls, median_ms, p99_ms, unanswered, failed, refused }) =>
    html`<tr>
      <th scope="row">${type}${durable.has(type) && html`<span class="tag">on disk</span>`}</th>
      <td>${rate(calls)}</td>
      <td>${milliseconds(median_ms)}</td>
      <td>${milliseconds(p99_ms)}</td>
      <td>${count(unanswered)}</td>
      <td class=${failed + refused > 0 ? "warning" : ""}>${rate(failed + refused)}</td>
    </tr>`;
  return html`<div class="scroll" tabindex="0" role="region" aria-label="Actor types">
    <table>
      <thead>
        <tr>
          ${heads.map((head) => html`<th scope="col">${head}</th>`)}
        </tr>
      </thead>
      <tbody>
        ${busiest.map(row)}
      </tbody>
    </table>
  </div>`;
}

// ---- Nodes

// Returns the grade of a node, and its state in words.
function stateOf({ state, answered, seen, stopped }) {
  if (stopped) return ["warning", state === "down" ? "stopped" : "stopping"];
  if (state === "down") return ["bad", state];
  if (!answered) return ["bad", "does not answer"];
  if (state === "draining") return ["warning", state];
  return seen === "suspect" ? ["warning", seen] : ["good", state];
}

function Node({ node, calls, coordinates, children }) {
  const [grade, words] = stateOf(node);
  const figures = [
    ["calls/s", rate(calls.calls)],
    ["p99", milliseconds(calls.p99_ms)],
    ["open", count(calls.unanswered)],
    ["actors", count(node.actors || 0)],
    ["memory", percent(node.memory, node.memory_max)],
  ];
  const figure = ([name, value]) =>
    html`<div>
      <dt>${name}</dt>
      <dd>${grade === "bad" || !node.answered ? "–" : value}</dd>
    </div>`;
  return html`<article class="node ${grade}" data-node=${node.name} data-grade=${grade}>
    <h3>
      <${Dot} grade=${grade} />${node.name}
      <span class="state">${words}</span>
      ${coordinates && html`<span class="tag" title="Proposes changes of the cluster">coordinator</span>`}
    </h3>
    <p class="muted">${node.address}${node.zone && `, zone ${node.zone}`}</p>
    ${children}
    <dl>${figures.map(figure)}</dl>
  </article>`;
}

function Nodes({ report, placement, freshSince }) {
  const { status, calls } = report;
  const byZone = [...status.nodes].sort((a, b) => a.zone.localeCompare(b.zone));
  const kinds = [
    ["primary", "serves"],
    ["fresh", "took over just now"],
    ["follower", "follower"],
    ["learner", "is being copied"],
    ["none", "no replica"],
  ];
  const pictureOf = (name) => {
    const replicas = placement?.nodes.find(({ node }) => node === name);
    const isFresh = (id) => Date.now() - (freshSince.get(`${name} ${id}`) ?? 0) < FRESH_MS;
    if (!replicas) return null;
    return html`<${Shards} shards=${placement.shards} ...${{ replicas, isFresh }} />`;
  };
  return html`<section class="panel nodes">
    <h2>Nodes and their shards</h2>
    <p class="legend">
      ${kinds.map(([kind, words]) => html`<span><i class=${kind}></i>${words}</span>`)}
    </p>
    <div class="grid">
      ${byZone.map(
        (node) =>
          html`<${Node}
            key=${node.name}
            node=${node}
            calls=${calls.nodes.find((one) => one.node === node.name)}
            coordinates=${status.coordinator === node.name}
            >${pictureOf(node.name)}<//
          >`,
      )}
    </div>
  </section>`;
}

// ---- What happens

// Shows events as points on a line. The line is long enough for all of them.
function Timeline({ events, now }) {
  const spans = [5, 15, 60, 360, 1440, 10_080].map((minutes) => minutes * 60_000);
  const oldest = now - events.at(-1).at;
  const span = spans.find((one) => oldest <= one) ?? oldest;
  const left = ({ at }) => `${100 - (100 * (now - at)) / span}%`;
  return html`<div class="timeline" aria-hidden="true">
    ${events.map((event) => html`<i class=${event.grade} style=${{ left: left(event) }}></i>`)}
    <span>${duration(span)} ago</span>
    <span>now</span>
  </div>`;
}

function Events({ events, now }) {
  const [all, setAll] = useState(false);
  if (events.length === 0) return html`<p class="muted">Nothing since this node was started.</p>`;
  const shown = all ? events : events.slice(0, EVENTS_SHOWN);
  const item = ({ grade, at, text }) =>
    html`<li class=${grade}>
      <time title=${fullTime(at)}>${duration(now - at)}</time><span>${text}</span>
    </li>`;
  const more = all ? "Show fewer" : `Show all ${events.length}`;
  return html`<${Timeline} events=${shown} now=${now} />
    <ol class="events">
      ${shown.map(item)}
    </ol>
    ${
      events.length > EVENTS_SHOWN &&
      html`<button type="button" onClick=${() => setAll(!all)}>${more}</button>`
    }`;
}

function Moves({ status }) {
  const why = {
    balance: "so that each node has its share",
    drain: "because a node is draining",
    repair: "because replicas are missing",
  };
  const words = (move) =>
    move.what === "replicas"
      ? `${plural(move.count, "replica", "replicas")} to ${move.to}`
      : `${move.to} will serve ${plural(move.count, "more shard")}`;
  const rest = status.replicas_to_move;
  if (status.moves.length + rest === 0) return html`<p class="muted">Nothing moves.</p>`;
  return html`<ul class="plain">
    ${status.moves.map((move) => html`<li>${`${words(move)}, ${why[move.why]}`}</li>`)}
    ${rest > 0 && html`<li>${`About ${plural(rest, "replica", "replicas")} will follow`}</li>`}
  </ul>`;
}

// ---- Actors in trouble

function Troubles({ status: { nodes, crashes } }) {
  const list = (title, texts) =>
    texts.length > 0 &&
    html`<h3>${title}</h3>
      <ul class="entries">
        ${texts.map((text) => html`<li>${text}</li>`)}
      </ul>`;
  const suspended = nodes.flatMap(({ name, suspended_actors = [] }) =>
    suspended_actors.map((text) => `${text}, on ${name}`),
  );
  return [
    list("Suspended actors", suspended),
    list(
      "Crashes in the last hour",
      crashes.map(({ at, text }) => `${text}, at ${fullTime(at * 1000)}`),
    ),
  ];
}

// ---- The overview

const samples = []; // The figures of the last minutes, for the charts.
const freshSince = new Map(); // When each node took over each shard. The keys are "NODE SHARD".

function noteReport({ calls, status }, at) {
  const { median_ms, p99_ms } = slowestOf(calls);
  const errors = calls.failed + calls.refused || null;
  samples.push({ ...calls, median_ms, p99_ms, at, errors, ...notePublicPorts(status, at) });
  if (samples.length > SAMPLES_MAX) samples.shift();
}

function notePlacement(placement, before) {
  for (const { node, primaries } of placement.nodes) {
    const old = before?.nodes.find((one) => one.node === node);
    const had = new Set(old ? old.primaries : primaries);
    for (const id of primaries) {
      if (!had.has(id)) freshSince.set(`${node} ${id}`, Date.now());
    }
  }
}

// Takes what a Connection has told, also while another view is shown. `old` is what was known before.
export function noteNews(news, old) {
  if (news.placement) notePlacement(news.placement, old.placement);
  if (news.report) noteReport(news.report, news.received);
}

export function Overview({ report, placement, received }) {
  const { calls, status } = report;
  const events = report.events
    .map((event) => ({ ...event, at: received - event.seconds_ago * 1000 }))
    .reverse();
  const failures = events.filter((event) => event.grade !== "good");
  return html`<${Charts} calls=${calls} shards=${status.shards} samples=${samples} marks=${failures} />
    <${PublicPorts} status=${status} samples=${samples} marks=${failures} />
    <${Nodes} ...${{ report, placement, freshSince }} />
    <section class="panel history">
      <h2>What has happened</h2>
      <${Events} events=${events} now=${received} />
      <h2>What moves, and why</h2>
      <${Moves} status=${status} />
    </section>
    <section class="panel types">
      <h2>Actor types</h2>
      <${Types} types=${calls.types} hosted=${status.types} />
      <${Troubles} status=${status} />
    </section>
    <section class="panel notable">
      <h2>Notable actors</h2>
      <${TopActors} top=${status.top} />
    </section>`;
}
