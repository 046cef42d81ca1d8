// TopActors: the busiest and the largest actors, and the slowest methods.
import { ActorLink } from "./controls.js";
import { html, useRef } from "./htm-preact.js";
import { count, milliseconds, plural } from "./words.js";

const size = (bytes) => (bytes < 10000 ? `${bytes} B` : count(bytes).replace(/[kM]$/, " $&B"));

export function TopActors({ top: newest }) {
  // The rows stay as they are while the user is about to choose one.
  const place = useRef(null);
  const shown = useRef(newest);
  const isHeld = place.current?.matches(":focus-within") || place.current?.querySelector("a:hover");
  if (!isHeld) shown.current = newest;
  const top = shown.current;
  const list = (title, entries, amount) =>
    entries?.length > 0 &&
    html`<h3>${title}</h3>
      <ul class="entries">
        ${entries.map(
          ({ actor, method, ...figures }) =>
            html`<li>
              <span>${actor ? html`<${ActorLink} actor=${actor} />` : method}</span>
              <span class="amount">${amount(figures)}</span>
            </li>`,
        )}
      </ul>`;
  return html`<div class="top" ref=${place}>
    ${list("Busiest actors", top?.busiest, (one) => `${plural(one.turns_per_second, "turn")}/s`)}
    ${list("Largest actors", top?.largest, (one) => size(one.bytes))}
    ${list("Slowest methods", top?.slowest, (one) => `up to ${milliseconds(one.longest_ms)}`)}
  </div>`;
}
