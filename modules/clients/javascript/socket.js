// SocketClient: calls, subscriptions and presences that outlast their connection to a public port.
//
// modules/public_port/socket/README.md has the rules. index.d.ts describes all public names.
import { TroupeError, isFinal } from "./answers.js";
import { Connection } from "./connection.js";
import { Refs, defaultTimeout, pathOf } from "./refs.js";
import { toJson } from "./schema.js";
import { SocketCalls } from "./socket-calls.js";
import { Subscription } from "./subscription.js";

export class SocketClient {
  #options;
  #connection;
  #calls;
  #refs = new Refs(this.#call.bind(this), this.#fetchSchema.bind(this));
  #lastId = 0;
  #schema; // The last one that has arrived.
  // Requests that each new connection makes again, by id. Each has message(), onAnswer(message) and
  // onEnd(error), and may have `undo`: the type of the message that takes it back.
  #standing = new Map();
  #presences = new Map(); // By path.

  constructor(nodes, options = {}) {
    this.#options = options;
    this.#connection = new Connection(nodes, options, {
      waitingBytes: () => this.#calls.waitingBytes,
      makeClient: () => new SocketClient(nodes, { ...options, token: "", onState: undefined }),
      onOpen: () => {
        for (const id of this.#standing.keys()) this.#request(id);
        this.#calls.resend();
      },
      onMessage: (message) => this.#onMessage(message),
      onEnd: (error) => {
        this.#calls.failAll(error ?? closed());
        for (const id of this.#standing.keys()) this.#remove(id).onEnd(error);
      },
    });
    this.#calls = new SocketCalls(this.#connection, {
      nextId: () => ++this.#lastId,
      isRead: (path) => this.#schema?.isRead(path),
    });
  }

  get state() {
    return this.#connection.state;
  }
  get user() {
    return this.#connection.welcome?.user ?? undefined;
  }
  get node() {
    return this.#connection.node?.replace(/\/socket$/, "");
  }

  actor(type, key) {
    return this.#refs.actor(type, key);
  }

  topic(type, name, options) {
    const subscribe = () => this.subscribe(type, name, options);
    return this.#refs.topic(pathOf("topics", type, name), async function* () {
      yield* await subscribe();
    });
  }

  async subscribe(type, name, options = {}) {
    this.#requireUsable(options);
    this.#refs.loadSchema();
    const path = pathOf("topics", type, name);
    const subscription = new Subscription(path, options, this.#refs, this.#stand.bind(this));
    await this.#begun(path, subscription, () => subscription.close());
    return subscription;
  }

  // A node knows one presence for each actor, which all who have joined share.
  async join(type, key, { signal } = {}) {
    this.#requireUsable({ signal });
    const path = pathOf("actors", type, key);
    if (!this.#presences.has(path)) this.#presences.set(path, this.#presenceAt(path));
    const presence = this.#presences.get(path);
    let end;
    const ended = new Promise((resolve) => presence.holders.add((end = resolve)));
    const leave = () => {
      if (presence.holders.delete(end) && presence.holders.size === 0) presence.end();
      end();
    };
    signal?.addEventListener("abort", leave);
    ended.then(() => signal?.removeEventListener("abort", leave));
    // Others may go on waiting for the presence that they share with this caller.
    const begun = Promise.race([presence.begun, ended.then((error) => Promise.reject(error))]);
    await this.#begun(path, { begun }, leave).finally(() => signal?.throwIfAborted());
    return { leave, ended };
  }

  async renew() {
    this.#requireUsable({});
    await this.#connection.renew();
  }

  setToken(token) {
    this.#requireUsable({});
    this.#calls.failAll(new TroupeError("the client has got another token", "refused"));
    this.#connection.setToken(token);
  }

  close() {
    this.#connection.close();
  }

  async #call(path, params = {}, options = {}) {
    this.#requireUsable(options);
    if (options.token !== undefined) throw new TypeError("a call on a socket has no own token");
    // The node answers this first. resultsOf() reports its error.
    const described = this.#refs.loadSchema().then(
      (schema) => (this.#schema = schema),
      () => {},
    );
    const json = toJson(params);
    const check = this.#refs.checkParams(path, json);
    const all = { ...this.#options, ...options, check, described };
    const answer = this.#calls.add(path, json, all);
    return this.#refs.resultsOf(path, answer);
  }

  #fetchSchema() {
    return new Promise((resolve, reject) => {
      // Calls that wait for the schema have run, so their error must not be a refusal.
      const onEnd = (cause = closed()) =>
        reject(new TroupeError(cause.message, "disconnected", { cause }));
      const onAnswer = ({ results }) => {
        withdraw();
        resolve(results);
      };
      const withdraw = this.#stand({ message: () => ({ type: "schema" }), onAnswer, onEnd });
    });
  }

  #presenceAt(path) {
    const presence = { holders: new Set() };
    presence.begun = new Promise((resolve, reject) => {
      presence.end = (error) => {
        withdraw();
        this.#presences.delete(path);
        reject(error);
        for (const end of presence.holders) end(error);
        presence.holders.clear();
      };
      const message = () => ({ type: "join", path: `/${path}` });
      const onEnd = presence.end;
      const withdraw = this.#stand({ message, onAnswer: resolve, onEnd, undo: "leave" });
    });
    return presence;
  }

  // Waits for the promise `begun`, which giveUp() or the end of the client makes needless.
  #begun(path, { begun }, giveUp) {
    const { timeout } = this.#options;
    const limit = Math.min(timeout ?? defaultTimeout, 2 ** 31 - 1);
    return new Promise((resolve, reject) => {
      const cancel = this.#calls.whenLate(limit, timeout, () => {
        reject(this.#calls.noAnswer(path, limit));
        giveUp();
      });
      begun.then(resolve, (error) => reject(error ?? closed())).finally(cancel);
    });
  }

  #requireUsable({ signal }) {
    signal?.throwIfAborted();
    if (this.state === "closed") throw this.#connection.error ?? closed();
  }

  // Adds a standing request. Returns a function that takes it back.
  #stand(request) {
    if (this.state === "closed") return request.onEnd(this.#connection.error);
    const id = ++this.#lastId;
    this.#standing.set(id, { ...request, failures: 0 });
    this.#request(id);
    return () => {
      const type = this.#remove(id)?.undo;
      if (type && this.state === "open") this.#connection.send(JSON.stringify({ type, id }));
    };
  }

  #request(id) {
    const request = this.#standing.get(id);
    clearTimeout(request.retry);
    if (this.state === "open") this.#connection.send(JSON.stringify({ ...request.message(), id }));
  }

  #remove(id) {
    const request = this.#standing.get(id);
    this.#standing.delete(id);
    clearTimeout(request?.retry);
    return request;
  }

  #onMessage(message) {
    const { id, error } = message;
    const request = this.#standing.get(id);
    if (request === undefined) return this.#calls.onAnswer(message);
    if (error && isFinal(error)) return this.#remove(id).onEnd(error);
    request.failures = error ? request.failures + 1 : 0;
    if (!error) return request.onAnswer(message);
    const pause = Math.min(100 * 2 ** request.failures, 5_000) * Math.random();
    request.retry = setTimeout(() => this.#request(id), pause);
  }
}

function closed() {
  return new TroupeError("the client is closed", "refused");
}
