// The figures of the public ports: who is connected, and what the ports refuse.
import { html } from "./htm-preact.js";
import { Chart, Figures } from "./pictures.js";
import { count, rate } from "./words.js";

const RATE_MS = 2000; // Rates are averaged over this time, like those of calls.
const RECENT_MS = 60_000;
const REASONS_SHOWN = 6;
const REFUSED = "public_refused:"; // The name of a figure goes on with the reason.

const sum = (numbers) => numbers.reduce((all, one) => all + one, 0);
const portsOf = (status) => status.nodes.filter((node) => "public_sockets" in (node.figures ?? {}));
const total = (ports, name) => sum(ports.map(({ figures }) => figures[name]));

// Nodes report counters. Each step of `history` has by how much they have risen since the step
// before, summed over the nodes.
const history = [];
let before = new Map();

function risenSince(since) {
  const steps = history.filter(({ at }) => at > since);
  const risen = {};
  for (const [name, by] of steps.flatMap((step) => step.risen)) risen[name] = (risen[name] ?? 0) + by;
  return { risen, seconds: sum(steps.map(({ ms }) => ms)) / 1000 };
}

const refusalsIn = (risen) =>
  Object.entries(risen)
    .filter(([name, times]) => name.startsWith(REFUSED) && times > 0)
    .map(([name, times]) => [name.slice(REFUSED.length), times])
    .sort((a, b) => b[1] - a[1]);

// Takes a new report, and returns its figures for the charts.
export function notePublicPorts(status, at) {
  const ports = portsOf(status);
  const process = ({ name, boot }) => `${name} ${boot}`; // After a restart, a node counts from 0.
  const risen = ports.flatMap((node) => {
    const old = before.get(process(node));
    const rise = ([name, value]) => [name, Math.max(0, value - (old[name] ?? 0))];
    return old ? Object.entries(node.figures).map(rise) : [];
  });
  before = new Map(ports.map((node) => [process(node), node.figures]));
  history.push({ at, ms: at - (history.at(-1)?.at ?? at), risen });
  while (history[0].at < at - RECENT_MS) history.shift();

  const last = risenSince(at - RATE_MS);
  const perSecond = (n = 0) => (last.seconds > 0 ? n / last.seconds : 0);
  return {
    sockets: total(ports, "public_sockets"),
    users: total(ports, "public_users"),
    requests: perSecond(last.risen.public_requests),
    refusals: perSecond(sum(refusalsIn(last.risen).map(([, times]) => times))) || null,
  };
}

export function PublicPorts({ status, samples, marks }) {
  const ports = portsOf(status);
  if (ports.length === 0) return null;
  const { at, sockets, users, requests, refusals } = samples.at(-1);
  const reasons = refusalsIn(risenSince(at - RECENT_MS).risen);
  const open = count(total(ports, "public_connections"));
  const room = count(total(ports, "public_connections_max"));
  return html`<div class="charts public">
    <${Figures}
      title="Public port: ${open} of ${room} connections"
      figures=${[
        [count(sockets), "sockets"],
        [count(users), "users"],
      ]}
    >
      <${Chart}
        ...${{ samples, marks }}
        unit=${count}
        least=${5}
        lines=${[
          { key: "sockets", colour: "primary" },
          { key: "users", colour: "muted" },
        ]}
      />
    <//>
    <${Figures}
      title="Public requests per second"
      figures=${[
        [rate(requests), "received"],
        [rate(refusals ?? 0), "refused", refusals ? "bad" : ""],
      ]}
    >
      <${Chart}
        ...${{ samples, marks }}
        unit=${rate}
        least=${5}
        lines=${[
          { key: "requests", colour: "primary" },
          { key: "refusals", colour: "bad" },
        ]}
      />
    <//>
    <section class="panel refusals">
      <h2>Refusals in the last minute</h2>
      ${
        reasons.length === 0
          ? html`<p class="muted">None.</p>`
          : html`<table>
                <tbody>
                  ${reasons.slice(0, REASONS_SHOWN).map(
                    ([reason, times]) =>
                      html`<tr>
                        <th scope="row">${reason}</th>
                        <td>${count(times)}</td>
                      </tr>`,
                  )}
                </tbody>
              </table>
              <p class="muted">The log of a node says who was refused, and by which setting.</p>`
      }
    </section>
  </div>`;
}
