// Copier: sends copies of a request that is not answered (see "Silence" in the clients' README).
import { isPassing } from "./answers.js";

// All times are in milliseconds.
const leastPatience = 1_000; // The least silence before a copy is sent.
const growth = 2; // Further copies follow after 2 s, 4 s and so on.
// A large request first gets the time that a slow line needs, and less once one has been fast.
const bytesPerMs = { least: 8, most: 100 };
const smallBytes = 2_048; // What is smaller does not fill a line.
// How long the error of a copy waits for the answer to the original, which may be on a slow line.
const grace = 2_000;
const spareIdle = 3; // Connections that are not counted, such as those for /identity and /ready.
const mostIdle = 256; // Limits the requests that test idle connections.

export class Copier {
  #fetch;
  // How long each method may be silent. Slow methods and busy clusters so get few copies.
  #patience = new Map();
  #idle = new Map(); // For each node, about how many idle connections `fetch` keeps.
  #bytesPerMs = bytesPerMs.least;
  #largeBytes = 0; // Of the large requests that are not answered yet.

  constructor(fetch) {
    this.#fetch = fetch;
  }

  get hasLargeRequests() {
    return this.#largeBytes > 0;
  }

  // Returns the first answer. `init` returns the options for each fetch. A copy that fails does
  // not end the wait.
  async fetch(node, path, init, signal, mayRetry) {
    const [area, type, , name] = path.split("/");
    const method = `${area}/${type}/${name}`;
    const url = `${node}/${path}`;
    const open = new Set();
    const send = async (options) => {
      const connection = new AbortController();
      open.add(connection);
      signal.addEventListener("abort", () => connection.abort());
      const sent = performance.now();
      const answer = await this.#fetch(url, { ...options, signal: connection.signal });
      return { answer, connection, took: performance.now() - sent };
    };
    const original = init();
    const usual = () => this.#patience.get(method) ?? 0;
    const bytes = original.body?.length > smallBytes ? new Blob([original.body]).size : 0;
    const ahead = (this.#largeBytes += bytes); // They share the line.
    let patience = Math.max(usual(), leastPatience) + (bytes && ahead) / this.#bytesPerMs;
    let timer;
    const copied = new Promise((resolve) => {
      const copy = async () => {
        if (!mayRetry()) return;
        timer = setTimeout(copy, (growth - 1) * patience);
        patience *= growth;
        this.#occupyIdle(node);
        const got = await send(init()).catch(() => undefined);
        if (got?.answer.status === 200) resolve(got);
        // Only the original gets a result that is too large for nodes to keep.
        else if (got && !isPassing(got.answer.status)) setTimeout(resolve, grace, got);
      };
      timer = setTimeout(copy, patience);
    });
    signal.addEventListener("abort", () => clearTimeout(timer));
    this.#countIdle(node, -1);
    try {
      const { answer, connection, took } = await Promise.race([send(original), copied]);
      open.delete(connection);
      this.#countIdle(node, 1);
      if (answer.status !== 404) this.#patience.set(method, Math.max(2 * took, 0.9 * usual()));
      if (bytes > 0 && answer.status === 200) {
        this.#bytesPerMs = Math.min(Math.max(bytes / took / 2, bytesPerMs.least), bytesPerMs.most);
      }
      return answer;
    } finally {
      this.#largeBytes -= bytes;
      clearTimeout(timer);
      for (const connection of open) connection.abort();
    }
  }

  // `fetch` cannot be asked for a new connection, and its idle ones may be forgotten, too. So each
  // gets a cheap request, which closes it if it is silent.
  #occupyIdle(node) {
    for (let left = this.#countIdle(node, 0) + spareIdle; left > 0; --left) {
      this.#fetch(`${node}/health`, { signal: AbortSignal.timeout(leastPatience) })
        .then((answer) => answer.text())
        .catch(() => {});
    }
    this.#idle.set(node, 0);
  }

  #countIdle(node, change) {
    const count = Math.min(Math.max((this.#idle.get(node) ?? 0) + change, 0), mostIdle);
    this.#idle.set(node, count);
    return count;
  }
}
