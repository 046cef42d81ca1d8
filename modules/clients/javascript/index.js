// Client: calls the actors of a troupe cluster through the HTTP interface of its nodes.
//
// It runs in Node.js, and wherever there is fetch. index.d.ts describes all public names.
import { TroupeError, isFinal, objectOf, problems, streamOf } from "./answers.js";
import { Refs, countdown, defaultTimeout, longestNodeTimeout, pathOf, randomKey } from "./refs.js";
import { toJson, toText } from "./schema.js";
import { Sessions } from "./sessions.js";
import { Copier } from "./silence.js";
import { TokenCache, claimsOf, isExpired } from "./tokens.js";
import { transportFor } from "./transport.js";

// All times are in milliseconds.
const answerDelay = 500; // How long after the time limit a node's answer may arrive.
// If an answer stops in its middle, the request is sent again, to the next node, after 5 seconds,
// and then after 10, 20, 40 seconds and so on.
const shortestWait = 5_000;
const longestWait = 60_000;
// So is a request whose node, asked after `silence`, does not say in time that it is ready.
// After a node has failed to, the next gets longer for a while: the network may be slow.
const silence = { first: 200, longest: 1_000 };
const readyWait = { usual: 300, slow: 1_000, slowFor: 2_000 };
// A line that this client's large requests or answers fill delays such questions, and loses some.
const fullLine = { wait: 4_000, tries: 3 };
const identityWait = 1_000; // How long a node may take at first to say in which cluster it is.
const givesUpCluster = 10_000; // After so long without its cluster, one node can replace it.
const topicSilence = 20_000; // Nodes send something to readers of a topic every 15 seconds.

export { DeclaredError, TroupeError, declaredError } from "./answers.js";
export { Duration } from "./duration.js";
export { SocketClient } from "./socket.js";

export class Client {
  #nodes;
  #current = 0; // The index of the node that gets the next request.
  #options;
  #transport;
  #copier;
  #tokens;
  #downloads = 0; // Answers that have begun to arrive.
  #isPublic = false; // The nodes' URLs lead to public ports.
  #sessions = new Sessions();
  // By the id of a cluster. It never changes, because a call that is sent both with and without its
  // session would run twice.
  #hasSessions = new Map();
  #refs = new Refs(this.#call.bind(this), this.#fetchSchema.bind(this));
  #cluster; // The id of the cluster. Each request names it, so that no other cluster takes it.
  #left = new Set(); // The clusters that the client has taken to have ended.
  #members = new Set(); // The nodes that are known to have been in the cluster.
  #doubted; // The time at which a node said that it is in another cluster, or undefined.
  #slowUntil = 0;
  #finding; // The promise of #findCluster(), while it runs.

  constructor(nodes, options = {}) {
    this.#nodes = [nodes].flat().map((node) => {
      if (/^https?:\/\/[^/]/.test(node)) return node.replace(/\/+$/, "");
      throw new TypeError(`node "${node}": expected a URL such as http://127.0.0.1:7100`);
    });
    if (this.#nodes.length === 0) throw new TypeError("expected the URL of at least one node");
    this.#options = options;
    this.#transport = transportFor(options.fetch);
    this.#copier = new Copier(this.#transport);
    this.setToken(options.token);
  }

  setToken(token) {
    this.#tokens = this.#cacheFor(token);
  }

  async renew() {
    this.#tokens.forget();
    await this.#tokens.get();
  }

  actor(type, key) {
    return this.#refs.actor(type, key);
  }

  async find(type, index, by = {}, options = {}) {
    const { descending, from, until, limit, after } = options;
    const query = Object.entries({ by, descending, from, until, limit, after })
      .filter(([, value]) => value !== undefined && value !== null)
      .map(([name, value]) => `${name}=${encodeURIComponent(toText(value))}`);
    const path = `${pathOf("indexes", type, index)}?${query.join("&")}`;
    const read = (node, answer) => objectOf(node, answer, "actors", "next");
    const { actors, next } = await this.#send(path, {}, this.#limitsOf(options), read);
    return {
      actors: actors.map(({ actor }) => this.#refs.actorNamed(actor)),
      keys: actors.map(({ key }) => key),
      next,
    };
  }

  topic(type, name, { after, signal } = {}) {
    const path = pathOf("topics", type, name);
    return this.#refs.topic(path, () => this.#messages(path, after, signal));
  }

  #cacheFor(token) {
    return new TokenCache(token, () => new Client(this.#nodes, { ...this.#options, token: "" }));
  }

  #limitsOf(options) {
    const { timeout, signal, failFast } = { ...this.#options, ...options };
    const end = performance.now() + Math.min(timeout ?? defaultTimeout, longestNodeTimeout);
    const tokens = options.token === undefined ? this.#tokens : this.#cacheFor(options.token);
    return { end, timeout, tokens, signal, failFast };
  }

  async #call(path, params = {}, options = {}) {
    const limits = this.#limitsOf(options);
    // A later retry might find that the cluster has forgotten its key.
    const left = countdown(limits.end - performance.now());
    limits.mayRetry = () => left() > 0;
    const headers = {
      "Content-Type": "application/json",
      "Idempotency-Key": options.idempotencyKey ?? randomKey(),
    };
    const request = { method: "POST", headers, body: toJson(params) };
    // The schema comes first, so that the results of every call that takes effect can be read.
    const wait = limits.end - performance.now() + answerDelay;
    const schema =
      this.#refs.schema ?? (await within(wait, limits.signal, "the cluster", this.#refs.loadSchema()));
    await this.#refs.checkParams(path, request.body);
    limits.ofSchema = schema.deadlineOf(path);
    const inSession = (options.idempotencyKey ?? null) === null && !schema.isReadOnly(path);
    const answer = inSession
      ? this.#sendInSession(path, request, limits)
      : this.#send(path, request, limits, objectOf);
    return this.#refs.resultsOf(path, answer);
  }

  // For a call with an idempotency key that nobody uses once this has ended.
  async #sendInSession(path, request, limits) {
    const call = this.#sessions.begin();
    request.session = call.header;
    try {
      return await this.#send(path, request, limits, objectOf);
    } catch (error) {
      if (error?.status === 409 && problems.has(error)) {
        // A copy of this process, as from the snapshot of a machine, uses the session, too.
        this.#sessions.leave(call);
        error.kind = "disconnected";
      }
      throw error;
    } finally {
      this.#sessions.end(call);
    }
  }

  #fetchSchema() {
    const { signal, ...limits } = this.#limitsOf({});
    const read = (node, answer) => objectOf(node, answer, "paths", "components");
    return this.#send("openapi.json", {}, limits, read);
  }

  async *#messages(path, after, signal) {
    const limits = this.#limitsOf({ signal, failFast: false });
    for (;;) {
      limits.tokens = this.#tokens;
      const headers = { Accept: "text/event-stream", ...(after && { "Last-Event-ID": after }) };
      const reader = await this.#send(path, { headers }, limits, streamOf);
      try {
        for await (const { id = after, event, data, user } of eventsOf(reader, signal)) {
          if (event === "troupe-end") break; // The next request renews the token, or says why not.
          after = id;
          if (data === undefined) continue;
          yield this.#refs.messageOf(path, id, event, JSON.parse(data), user && JSON.parse(user));
        }
      } finally {
        reader.cancel().catch(() => {});
      }
      // Once connected, the client tries to connect again for as long as it takes.
      limits.end = Infinity;
      await pause(100, signal);
    }
  }

  // Sends a request to one node after the other, until a node has answered it. Returns what `read`
  // returns for the answer.
  async #send(path, request, limits, read) {
    const { end, tokens, signal } = limits;
    const history = { sent: 0 };
    for (let refusals = 0, before; ; ) {
      const wait = Math.min(Math.max(end - performance.now(), 1), longestWait);
      let token = tokens.known;
      try {
        token ??= await within(wait, signal, "the token function", tokens.get());
      } catch (error) {
        signal?.throwIfAborted();
        if (history.mayHaveRun) throw mayHaveRun(error);
        // The reader of a topic outlasts a lost network, in which the function may fail, too.
        if (end < Infinity || (error instanceof TroupeError && isFinal(error))) throw error;
        await pause(1_000, signal);
        continue;
      }
      // At a public port, an idempotency key belongs to the user. Elsewhere it may belong to the
      // token, and the call would run again.
      const isSameCaller = () => this.#isPublic && claimsOf(token).sub === claimsOf(before.token).sub;
      if (history.mayHaveRun && !isSameCaller()) throw mayHaveRun(before.error);
      try {
        return await this.#sendAs(token, path, request, limits, read, history);
      } catch (error) {
        if (error.status !== 401 || !problems.has(error)) throw error;
        tokens.onRefused(token);
        const delay = refusals === 0 ? 0 : Math.min(100 * 2 ** refusals, 3_000);
        const mayPass = tokens.canRenew && (refusals === 0 || isExpired(error));
        if (!mayPass || performance.now() + delay > end || limits.mayRetry?.() === false) {
          throw history.mayHaveRun ? mayHaveRun(error) : error;
        }
        ++refusals;
        before = { token, error };
        await pause(delay, signal);
      }
    }
  }

  // Does that with one token. `history` says what has become of the request's earlier attempts.
  async #sendAs(token, path, request, limits, read, history) {
    const { end, timeout, signal, failFast, ofSchema, mayRetry = () => true } = limits;
    const headers = { ...request.headers, ...(token && { Authorization: `Bearer ${token}` }) };
    if (failFast) headers["Troupe-Fail-Fast"] = "true";
    const start = performance.now();
    let refused = false;
    let lastError;
    for (let delay = 25, tries = 1; ; delay = Math.min(2 * delay, 1_000), ++tries) {
      if (this.#cluster === undefined || this.#doubted !== undefined) {
        const left = Math.max(end - performance.now(), 1);
        const wait = Math.min(tries * identityWait, left / 2);
        this.#finding ??= this.#findCluster(wait, token).finally(() => (this.#finding = undefined));
        try {
          await within(Math.min(left, longestWait), signal, "the cluster", this.#finding);
        } catch (error) {
          signal?.throwIfAborted();
          if (isFinal(error) || performance.now() + delay > end) throw error;
          await pause(delay, signal);
          continue;
        }
      }
      if (lastError && !mayRetry()) throw lastError;
      const index = this.#current;
      const node = this.#nodes[index];
      const now = performance.now();
      const left = () => Math.min(Math.max(end - performance.now(), 1), longestNodeTimeout);
      const wait = Math.min(Math.max(now - start, shortestWait), longestWait);
      headers["Troupe-Cluster"] = this.#cluster;
      if (request.session && this.#hasSessions.get(this.#cluster)) {
        headers["Troupe-Session"] = request.session;
      } else if (tries > 1) {
        delete headers["Troupe-Session"];
      }
      let copies = 0;
      const init = () => {
        if (++copies > 1) history.mayHaveRun ||= request.method === "POST";
        // With this header, an overloaded node keeps a place in its queue for the call, unless that
        // is to fail fast. No node runs it after this time.
        if (failFast || timeout !== undefined || refused) {
          const most = (timeout === undefined && !refused && ofSchema) || Infinity;
          headers["Request-Timeout"] = (Math.min(left(), most) / 1_000).toFixed(3);
        }
        return { method: request.method, headers, body: request.body };
      };
      signal?.throwIfAborted();
      const exchange = this.#copier.send(node, path, init, mayRetry);
      try {
        const answer = await this.#answerOf(node, exchange.answer, left() + answerDelay, signal);
        // An answer may take as long as the line needs, unless the program has chosen a limit.
        const until = timeout === undefined ? Infinity : end + answerDelay;
        const text = () =>
          answer.hasArrived ? answer.text() : this.#textOf(node, answer, wait, until, signal);
        const { status, headers: got } = answer;
        const result = await read(node, { status, headers: got, body: answer.body, text });
        this.#members.add(node);
        return result;
      } catch (cause) {
        exchange.abort();
        signal?.throwIfAborted();
        const error = cause instanceof TroupeError ? cause : lostConnection(node, cause);
        // A proxy that refuses now does not know what became of the earlier attempts.
        if (++history.sent > 1 && isFinal(error) && !problems.has(error)) error.kind = "disconnected";
        history.mayHaveRun ||= !isFinal(error) && request.method === "POST";
        // Without `timeout`, a node's status 504 means that the deadline in the schema has passed.
        const late = error.status === 504 && error.kind === "overloaded" && timeout === undefined;
        refused ||= error.kind === "overloaded";
        if (refused && failFast) throw error;
        // After 421, the fetch of Node.js 18 retries the request without its body, and fails.
        const hidden = cause.cause?.code === "UND_ERR_REQ_CONTENT_LENGTH_MISMATCH";
        if (error.status === 421 || hidden) this.#doubted ??= performance.now();
        if (isFinal(error) || late || performance.now() + delay > end) throw error;
        lastError = error;
      }
      if (this.#current === index) this.#current = (index + 1) % this.#nodes.length;
      await pause(delay * (0.5 + Math.random() / 2), signal);
    }
  }

  // Waits for the head of an answer. Most come before the node has to be watched.
  async #answerOf(node, asked, wait, signal) {
    if (this.#nodes.length === 1 || wait <= silence.first) return within(wait, signal, node, asked);
    const early = await within(silence.first, signal, node, asked, () => undefined);
    if (early) return early;
    const answered = new AbortController();
    try {
      const watched = Promise.race([asked, this.#watch(node, answered.signal)]);
      const late = () => Promise.reject(noAnswer(node, wait));
      return await within(wait - silence.first, signal, node, watched, late);
    } finally {
      answered.abort();
    }
  }

  // Reads the body of an answer. Rejects after `silence`, or at the time `end`.
  async #textOf(node, { body }, silence, end, signal) {
    const reader = body?.getReader();
    const parts = [];
    ++this.#downloads;
    try {
      while (reader) {
        const wait = Math.min(silence, end - performance.now());
        const { done, value } = await within(wait, signal, node, reader.read());
        if (done) break;
        parts.push(value);
      }
      return textIn(parts);
    } finally {
      --this.#downloads;
    }
  }

  // Rejects if a node that does not answer is not just waiting for a slow method.
  async #watch(node, signal) {
    let isLineFull = false;
    for (let delay = silence.first; ; delay = Math.min(2 * delay, silence.longest)) {
      if (delay > silence.first) await pause(delay, signal); // The caller has made the first.
      const wait = performance.now() < this.#slowUntil ? readyWait.slow : readyWait.usual;
      if (!isLineFull && (await this.#answers(node, wait, signal))) continue;
      // If another node is as silent, the line is to blame, and starting again would not help.
      if (!isLineFull && (this.#downloads > 0 || this.#copier.hasLargeRequests)) {
        const other = this.#nodes[(this.#nodes.indexOf(node) + 1) % this.#nodes.length];
        isLineFull = !(await this.#answers(other, readyWait.usual, signal).catch(() => true));
        if (!isLineFull && (await this.#answers(node, wait, signal))) continue;
      }
      let answers = false;
      for (let tries = 0; isLineFull && !answers && tries < fullLine.tries; ++tries) {
        answers = await this.#answers(node, fullLine.wait, signal);
      }
      if (answers) continue;
      this.#slowUntil = performance.now() + readyWait.slowFor;
      throw new TroupeError(`${node} does not answer`, "disconnected");
    }
  }

  // Says whether a node answers within `wait`. Rejects if it is not ready, or the connection fails.
  async #answers(node, wait, signal) {
    const { answer, abort } = this.#transport(node, "ready", {});
    const ready = await within(wait, signal, node, answer).catch((error) => {
      abort();
      if (!(error instanceof TroupeError)) throw error;
    });
    await ready?.body?.cancel();
    if (ready?.status === 503) throw new TroupeError(`${node} is not ready`, "disconnected");
    return ready !== undefined;
  }

  // Asks all nodes in which cluster they are (docs/protocol.md P1.11).
  async #findCluster(wait, token) {
    const connections = new AbortController();
    const headers = token ? { Authorization: `Bearer ${token}` } : {};
    const answers = [];
    const errors = [];
    const failed = new Set();
    const lists = (answer, node) => answer.nodes.includes(new URL(node).host);
    const knows = (answer, node) => answer.node === node || lists(answer, node);
    const ask = async (node) => {
      const { answer, abort } = this.#transport(node, "identity", { headers });
      connections.signal.addEventListener("abort", abort);
      const identity = await objectOf(node, await answer, "cluster", "nodes");
      connections.signal.removeEventListener("abort", abort);
      return { node, ...identity };
    };
    await new Promise((enough) => {
      const asked = this.#nodes.map(async (node) => {
        try {
          const answer = await within(wait, connections.signal, node, ask(node));
          answers.push(answer);
          const knowsAll = this.#nodes.every((other) => knows(answer, other));
          if (this.#cluster ? answer.cluster === this.#cluster : knowsAll) enough();
        } catch (cause) {
          failed.add(node);
          errors.push(cause instanceof TroupeError ? cause : lostConnection(node, cause));
        }
      });
      Promise.all(asked).then(enough);
    });
    connections.abort();
    if (answers.length === 0) throw errors.find((error) => !isFinal(error)) ?? errors[0];

    let chosen = answers.filter(({ cluster }) => cluster === this.#cluster);
    if (chosen.length === 0) {
      const where = answers.map((a) => `${a.node} is in cluster ${a.cluster}`).join(", ");
      const changed = answers.filter(({ node }) => this.#members.has(node)).length;
      const long = performance.now() - this.#doubted > givesUpCluster;
      if (this.#cluster && 2 * changed <= (long ? 0 : this.#members.size)) {
        const text = `no node of cluster ${this.#cluster} answers, and ${where}`;
        throw new TroupeError(text, "disconnected");
      }
      // A node that has lost its cluster and is alone does not count.
      chosen = answers.filter((a) =>
        answers.every((b) => b.cluster === a.cluster || lists(a, b.node)),
      );
      // One name may lead to two clusters. That shows when one that seemed to have ended answers.
      const back = chosen.some(({ cluster }) => this.#left.has(cluster));
      if (back || new Set(chosen.map(({ cluster }) => cluster)).size !== 1) {
        const since = back ? `, but the client has found cluster ${this.#cluster} there since` : "";
        const text = `this client was given nodes of two clusters: ${where}${since}`;
        throw new TroupeError(`${text}. Give it nodes of only one`, "refused");
      }
      if (this.#cluster) {
        console.warn(`troupe: cluster ${this.#cluster} has ended; the client goes on with another`);
        this.#left.add(this.#cluster);
      }
      this.#cluster = chosen[0].cluster;
      this.#isPublic = chosen[0].public === true;
      this.#hasSessions.set(this.#cluster, chosen[0].sessions === true);
      this.#members = new Set(this.#nodes.filter((node) => chosen.some((a) => knows(a, node))));
    }
    if (this.#doubted !== undefined || failed.has(this.#nodes[this.#current])) {
      this.#current = this.#nodes.indexOf(chosen[0].node);
    }
    this.#doubted = undefined;
  }
}

function mayHaveRun(cause) {
  const text = `the call may have run; then: ${cause.message}`;
  return new TroupeError(text, "disconnected", { cause });
}

function lostConnection(node, cause) {
  const why = cause.cause?.code ?? cause.message;
  return new TroupeError(`the connection to ${node} failed: ${why}`, "disconnected", { cause });
}

function noAnswer(who, ms) {
  return new TroupeError(`no answer from ${who} within ${Math.round(ms / 100) / 10} s`, "disconnected");
}

// Returns the text in pieces of UTF-8, which is decoded faster at once than as a stream.
function textIn(parts) {
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return new TextDecoder().decode(bytes);
}

// Waits for `work` until `signal` aborts, or for `ms` milliseconds. Then `late` gives the outcome.
function within(ms, signal, who, work, late = () => Promise.reject(noAnswer(who, ms))) {
  return new Promise((resolve, reject) => {
    const end = (settle, outcome) => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
      settle(outcome);
    };
    const abort = () => end(reject, signal.reason);
    const timer = setTimeout(() => end(resolve, late()), ms);
    signal?.addEventListener("abort", abort);
    if (signal?.aborted) abort();
    work.then(
      (result) => end(resolve, result),
      (error) => end(reject, error),
    );
  });
}

async function pause(ms, signal) {
  await within(ms, signal, "", new Promise(() => {})).catch(() => signal?.throwIfAborted());
}

// Reads server-sent events until the connection is lost. An event has the members `id`, `event` and
// `data`, as far as the node has sent them.
async function* eventsOf(reader, signal) {
  const decoder = new TextDecoder();
  for (let text = ""; ;) {
    const part = await within(topicSilence, signal, "the node", reader.read()).catch(() => null);
    signal?.throwIfAborted();
    if (part === null || part.done) return;
    text += decoder.decode(part.value, { stream: true });
    const events = text.split("\n\n");
    text = events.pop();
    for (const lines of events) {
      yield Object.fromEntries(lines.split("\n").map((line) => line.split(/: (.*)/s, 2)));
    }
  }
}
