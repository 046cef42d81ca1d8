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
  #transport;
  // How long each method may be silent. Slow methods and busy clusters so get few copies.
  #patience = new Map();
  #idle = new Map(); // For each node, about how many idle connections the transport keeps.
  #bytesPerMs = bytesPerMs.least;
  #largeBytes = 0; // Of the large requests that are not answered yet.

  constructor(transport) {
    this.#transport = transport;
  }

  get hasLargeRequests() {
    return this.#largeBytes > 0;
  }

  // Returns the first answer, and a function that closes all connections of the request. `init`
  // returns the request for each copy. A copy that fails does not end the wait.
  send(node, path, init, mayRetry) {
    const [area, type, , name] = path.split("/");
    const method = `${area}/${type}/${name}`;
    const original = init();
    const usual = () => this.#patience.get(method) ?? 0;
    const bytes = original.body?.length > smallBytes ? bytesIn(original.body) : 0;
    const ahead = (this.#largeBytes += bytes); // They share the line.
    let patience = Math.max(usual(), leastPatience) + (bytes && ahead) / this.#bytesPerMs;
    const open = [];
    let timer;
    let hasEnded = false;
    // Closes all connections but one. Returns false if the wait has ended before.
    const end = (kept) => {
      if (hasEnded) return false;
      hasEnded = true;
      this.#largeBytes -= bytes;
      clearTimeout(timer);
      for (const exchange of open) if (exchange !== kept) exchange.abort();
      return true;
    };
    const answer = new Promise((resolve, reject) => {
      const send = (request, onAnswer, onError) => {
        const sent = performance.now();
        const exchange = this.#transport(node, path, request);
        open.push(exchange);
        exchange.answer.then((got) => onAnswer(got, exchange, performance.now() - sent), onError);
      };
      const take = (got, exchange, took) => {
        if (!end(exchange)) return;
        this.#countIdle(node, 1);
        if (got.status !== 404) this.#patience.set(method, Math.max(2 * took, 0.9 * usual()));
        if (bytes > 0 && got.status === 200) {
          this.#bytesPerMs = Math.min(Math.max(bytes / took / 2, bytesPerMs.least), bytesPerMs.most);
        }
        resolve(got);
      };
      const takeOfCopy = (got, exchange, took) => {
        if (got.status === 200) take(got, exchange, took);
        // Only the original gets a result that is too large for nodes to keep.
        else if (!isPassing(got.status)) setTimeout(take, grace, got, exchange, took);
      };
      const copy = () => {
        if (!mayRetry()) return;
        timer = setTimeout(copy, (growth - 1) * patience);
        patience *= growth;
        this.#occupyIdle(node);
        send(init(), takeOfCopy, () => {});
      };
      timer = setTimeout(copy, patience);
      this.#countIdle(node, -1);
      send(original, take, (error) => end() && reject(error));
    });
    return { answer, abort: () => end() || open.forEach((exchange) => exchange.abort()) };
  }

  // A transport cannot be asked for a new connection, and its idle ones may be forgotten, too. So
  // each gets a cheap request, which closes it if it is silent.
  #occupyIdle(node) {
    for (let left = this.#countIdle(node, 0) + spareIdle; left > 0; --left) {
      const { answer, abort } = this.#transport(node, "health", {});
      const timer = setTimeout(abort, leastPatience);
      answer
        .then((got) => got.text())
        .catch(() => {})
        .finally(() => clearTimeout(timer));
    }
    this.#idle.set(node, 0);
  }

  #countIdle(node, change) {
    const count = Math.min(Math.max((this.#idle.get(node) ?? 0) + change, 0), mostIdle);
    this.#idle.set(node, count);
    return count;
  }
}

function bytesIn(text) {
  return globalThis.Buffer?.byteLength(text) ?? new Blob([text]).size;
}
