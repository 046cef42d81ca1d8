// The dashboard of a cluster: its header, and the view that the address names.
// docs/guide/monitoring.md says what it shows.
import { Actor } from "./actor.js";
import { addressOf, readAddress, useHash } from "./address.js";
import { followCluster } from "./connection.js";
import { Title, Trouble } from "./controls.js";
import { Headline, noteNews, Overview } from "./dashboard.js";
import { html, render, useEffect, useMemo, useState } from "./htm-preact.js";
import { useLoaded } from "./loading.js";
import { Repairs } from "./repairs.js";
import { LONG_LIMIT_MS, read, SessionContext } from "./requests.js";
import { Search, SearchBox } from "./search.js";
import { Timeline } from "./timeline.js";
import { plural } from "./words.js";
import { Workflows } from "./workflows.js";

/**
 * @typedef {import("./address.js").Address} Address
 * @typedef {import("./requests.js").ActorType} ActorType
 * @typedef {Record<string, any>} Cluster What a Connection has told so far.
 */

const VIEWS = new Map(
  /** @type {[string, unknown][]} */ ([
    ["actor", Actor],
    ["search", Search],
    ["repairs", Repairs],
    ["workflows", Workflows],
    ["workflow", Timeline],
  ]),
);
/** @type {Record<string, string>} */
const SIGNS = { good: "", warning: "⚠ ", bad: "✖ " };

/** @param {Event} event */
function focusSearch(event) {
  event.preventDefault();
  /** @type {HTMLInputElement} */ (document.getElementById("search")).select();
  document.getElementById("search")?.focus();
}

/** @param {KeyboardEvent} event */
function onKey(event) {
  const types = event.target instanceof Element && event.target.matches("input, textarea, select");
  if (event.key === "/" && !types && !event.ctrlKey && !event.metaKey) focusSearch(event);
}

/** The cluster's map calls a node "up" until a majority has said otherwise. @param {Cluster} cluster */
function summaryOf({ report, lost }) {
  if (!report || lost?.all) return "";
  const { nodes, actors } = report.status;
  const answering = nodes.filter((/** @type {{answered: boolean}} */ node) => node.answered).length;
  const verb = answering === 1 ? "answers" : "answer";
  return `${answering} of ${plural(nodes.length, "node")} ${verb}, ${plural(actors, "active actor")}`;
}

/** @param {{cluster: Cluster, address: Address, types: ActorType[]}} props */
function Header({ cluster, address, types }) {
  const { report, lost } = cluster;
  const waiting = report ? report.status.paused_runs.count + report.status.dead_letters.count : 0;
  /** @param {string} view @param {unknown} words */
  const link = (view, words) =>
    html`<a href=${addressOf(view)} aria-current=${address.view === view && "page"}>${words}</a>`;
  return html`<a class="skip" href=${addressOf("search")} onClick=${focusSearch}>Go to the search</a>
    <header>
      <strong>troupe</strong>
      <span class="muted" id="summary">${summaryOf(cluster)}</span>
      <span class="live muted">${lost ? "connection lost" : report && `live from ${report.node}`}</span>
      <nav class="tabs" aria-label="Views">
        ${link("", "Overview")}
        ${link("repairs", html`Repairs${waiting > 0 && html` <b class="badge">${waiting}</b>`}`)}
        ${types.some(({ workflows }) => workflows) && link("workflows", "Workflows")}
      </nav>
      <${SearchBox} q=${address.view === "search" ? address.params.q : undefined} />
    </header>`;
}

/** @param {{cluster: Cluster, hash: string, token: string, setToken: (token: string) => void}} props */
function Body({ cluster, hash, token, setToken }) {
  const { report, lost, base = "" } = cluster;
  const address = readAddress(hash);
  const hosted = JSON.stringify(
    report?.status.nodes.map((/** @type {Cluster} */ node) => node.boot),
  );
  const asked = useLoaded("types", (session) => read(session, "/cluster/types", {}, LONG_LIMIT_MS));
  useEffect(asked.reload, [hosted]); // Another process may host other types.
  const types = asked.value?.types;
  const session = useMemo(
    () => ({ base, token, setToken, types: types ?? [] }),
    [base, token, JSON.stringify(types)],
  );
  // Reports come twice a second, and only the overview depends on them.
  const view = useMemo(() => {
    const component = VIEWS.get(address.view);
    if (!component) return html`<div class="panel view"><${Title}>There is no such view<//></div>`;
    return html`<${component} key=${hash} ...${address.params} />`;
  }, [hash]);
  const isOverview = address.view === "";
  return html`<${SessionContext.Provider} value=${session}>
    <${Header} ...${{ cluster, address }} types=${session.types} />
    <main class=${lost?.all ? "stale" : ""}>
      <${Headline} ...${cluster} brief=${!isOverview} />
      ${isOverview && report && html`<${Overview} ...${cluster} />`}
      ${!isOverview && (types ? view : html`<${Trouble} problem=${asked.problem} />`)}
    </main>
  <//>`;
}

function Page() {
  const [cluster, setCluster] = useState(/** @type {Cluster} */ ({}));
  const [token, setToken] = useState("");
  const hash = useHash();
  useEffect(() => {
    followCluster((/** @type {Cluster} */ news) =>
      setCluster((old) => {
        noteNews(news, old);
        return { ...old, ...news };
      }),
    );
    addEventListener("keydown", onKey);
  }, []);
  const grade = cluster.lost ? "bad" : (cluster.report?.findings[0].grade ?? "good");
  useEffect(() => {
    const { view, params } = readAddress(hash);
    const name = params.id ?? params.actor ?? params.q ?? view;
    document.title = `${SIGNS[grade]}${name && `${name} · `}troupe`;
  }, [grade, hash]);
  // The types come from the node from which the page reads, too.
  const base = cluster.base ?? "";
  const session = useMemo(() => ({ base, token, setToken, types: [] }), [base, token]);
  return html`<${SessionContext.Provider} value=${session}>
    <${Body} ...${{ cluster, hash, token, setToken }} />
  <//>`;
}

render(html`<${Page} />`, /** @type {HTMLElement} */ (document.getElementById("page")));
