// The addresses of the views, which are all after the "#":
//
//   #/                              the overview
//   #TYPE/KEY                       an actor
//   #/search?q=TEXT                 actors and workflows that fit a text
//   #/repairs                       what waits for an operator
//   #/workflows?status=S&q=TEXT     a list of workflows
//   #/workflow?actor=NAME&id=ID     one workflow
import { useLayoutEffect, useState } from "./htm-preact.js";

const PLACES_KEPT = 100;

/** @typedef {{view: string, params: Record<string, string>}} Address */

/** People type addresses such as "#Customer/50% off", in which a "%" is no escape. @param {string} text */
const decode = (text) =>
  text.replace(/(%[0-9a-f]{2})+/gi, (escapes) => {
    try {
      return decodeURIComponent(escapes);
    } catch {
      return escapes;
    }
  });

/** @param {string} hash @returns {Address} */
export function readAddress(hash) {
  const text = hash.slice(1);
  if (text && !text.startsWith("/")) return { view: "actor", params: { actor: decode(text) } };
  const [, view = "", query = ""] = text.match(/^\/([^?]*)\??(.*)$/s) ?? [];
  return { view, params: Object.fromEntries(new URLSearchParams(query)) };
}

/** @param {string} view @param {Record<string, string>} [params] */
export function addressOf(view, params = {}) {
  const query = String(new URLSearchParams(Object.entries(params).filter(([, value]) => value)));
  return `#/${view}${query ? "?" : ""}${query}`;
}

/** @param {string} actor */
export const addressOfActor = (actor) => `#${encodeURIComponent(actor).replaceAll("%2F", "/")}`;

/** How far the user had scrolled in each view. @type {Map<string, number>} */
const places = new Map();

/** A new view begins at its heading. Back returns to the link that was followed. @param {string} from */
function arrive(from) {
  const isKnown = history.state?.visited === true;
  history.replaceState({ visited: true }, "");
  const links = isKnown ? [...document.querySelectorAll("main a")] : [];
  const target = links.find((link) => link.getAttribute("href") === from);
  /** @type {HTMLElement | null} */ (target ?? document.querySelector("main [data-start]"))?.focus({
    preventScroll: true,
  });
  scrollTo(0, isKnown ? (places.get(location.hash) ?? 0) : 0);
}

/** Returns the present hash, and renders again when it changes. */
export function useHash() {
  const [{ hash, from }, setHashes] = useState({ hash: location.hash, from: location.hash });
  useLayoutEffect(() => {
    history.scrollRestoration = "manual";
    history.replaceState({ visited: true }, "");
    addEventListener("hashchange", ({ oldURL }) => {
      const old = new URL(oldURL).hash;
      if (places.size === PLACES_KEPT) places.clear();
      places.set(old, scrollY);
      setHashes({ hash: location.hash, from: old });
    });
  }, []);
  useLayoutEffect(() => {
    if (hash !== from) arrive(from);
  }, [hash]);
  return hash;
}
