// A shared worker, which reads the reports on the cluster once for all tabs. A browser opens only
// six connections to a node, and a stream of reports keeps one of them.
import { Connection } from "./connection.js";

/** @type {Set<MessagePort>} */
const tabs = new Set();
const known = {}; // For a tab that comes later.

new Connection((/** @type {object} */ news) => {
  Object.assign(known, news);
  for (const tab of tabs) tab.postMessage(news);
});

addEventListener("connect", (event) => {
  const [tab] = /** @type {MessageEvent} */ (event).ports;
  tab.onmessage = ({ data: listens }) => {
    if (!listens) return void tabs.delete(tab);
    tabs.add(tab);
    tab.postMessage(known);
  };
});
