// TopActors: the busiest and the largest actors, and the slowest methods.
import { html } from "./htm-preact.js";
import { count, milliseconds } from "./words.js";

const size = (bytes) => (bytes < 10000 ? `${bytes} B` : count(bytes).replace(/[kM]$/, " $&B"));

export function TopActors({ top, setActor }) {
  const list = (title, entries, amount) =>
    entries?.length > 0 &&
    html`<h3>${title}</h3>
      <ul class="troubles top">
        ${entries.map(({ actor, method, ...figures }) => {
          const show = html`<button type="button" onClick=${() => setActor(actor)}>Show state</button>`;
          return html`<li><span>${`${actor ?? method}: ${amount(figures)}`}</span>${actor && show}</li>`;
        })}
      </ul>`;
  return [
    list("Busiest actors", top?.busiest, (one) => `${count(one.turns_per_second)} turns/s`),
    list("Largest actors", top?.largest, (one) => size(one.bytes)),
    list("Slowest methods", top?.slowest, (one) => `up to ${milliseconds(one.longest_ms)}`),
  ];
}
