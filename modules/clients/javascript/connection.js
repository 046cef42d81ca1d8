// Connection: keeps one WebSocket to some node open, with a valid token.
//
// modules/public_port/socket/README.md describes the messages. All times are in milliseconds.
import { TroupeError, errorOf, isFinal } from "./answers.js";
import { randomKey } from "./refs.js";

const askAfter = { waiting: 200, idle: 2_000 }; // So long a silence is followed by a ping.
// How long a node may take. Each failure doubles these, because the network may be slow.
const patience = { waiting: 500, idle: 1_000, opening: 1_000, doublings: 5 };
const steadyAfter = 10_000; // A connection that has lasted so long makes up for earlier failures.
const toldToWait = 1_500; // A node that is not reading says so every second.
const pause = { first: 50, longest: 3_000 };
const tokenWait = 30_000; // For the token function to return, or to stop returning refused tokens.
const longestTimer = 2 ** 31 - 1;
const abandoned = 4000; // Unlike the close code 1000, it does not say that the user has left.

export class Connection {
  state = "connecting";
  welcome; // The last one.
  error; // Why the state is not "open".

  #nodes;
  #index;
  #options;
  #owner;
  #socket;
  #session = randomKey();
  #number = 0;
  #token; // Undefined if the token function has to be asked.
  #refusals = 0; // Of tokens, in a row.
  #refusedSince;
  #failures = 0;
  #silences = 0;
  #roundTrip = 0;
  #openedAt;
  #heardAt;
  #askedAt; // Undefined unless a ping or the hello is unanswered.
  #excusedUntil = 0;
  #timer;
  #renewal;

  // `owner` has isWaiting(), onOpen(), onMessage(message) and onEnd(error).
  constructor(nodes, options, owner) {
    this.#nodes = [nodes].flat().map(urlOf);
    if (this.#nodes.length === 0) throw new TypeError("expected the URL of at least one node");
    this.#options = { ...options, WebSocket: options.WebSocket ?? globalThis.WebSocket };
    if (!this.#options.WebSocket) {
      throw new TypeError('there is no global WebSocket: pass that of the package "ws" as an option');
    }
    this.#index = Math.floor(Math.random() * this.#nodes.length);
    this.#owner = owner;
    this.#after(0, () => this.#connect());
  }

  get node() {
    return this.state === "open" ? this.#nodes[this.#index] : undefined;
  }

  send(text) {
    if (this.#socket?.readyState === 1) this.#socket.send(text);
  }

  // Must be called when the owner begins to wait.
  expectAnswer() {
    this.#after(askAfter.waiting, () => this.#watch());
  }

  // A node takes messages in their order, so all later requests have the new token.
  async renew() {
    this.#use(await this.#askForToken());
  }

  close(error) {
    if (this.state === "closed") return;
    this.#drop(1000);
    this.#setState("closed", error);
    this.#owner.onEnd(error);
  }

  async #connect() {
    try {
      const token = this.#token ?? (await this.#askForToken());
      this.#token ??= token; // renew() may have been faster.
    } catch (cause) {
      return this.#retry(lost(`the token function failed: ${cause?.message}`, cause));
    }
    if (this.state === "closed") return;
    const node = this.#nodes[this.#index];
    let cause;
    try {
      this.#socket = new this.#options.WebSocket(node);
    } catch (cause) {
      return this.close(new TroupeError(`${node}: ${cause.message}`, "refused", { cause }));
    }
    const failed = (why) => this.#retry(lost(`the connection to ${node} ended: ${why}`, cause));
    this.#socket.onopen = () => this.#sayHello();
    this.#socket.onmessage = ({ data }) => this.#receive(data);
    this.#socket.onerror = (event) => failed((cause = event.error)?.message ?? "network error");
    this.#socket.onclose = ({ code, reason }) => failed(reason || `code ${code}`);
    this.#askedAt = performance.now();
    this.#watch();
  }

  async #askForToken() {
    const { token } = this.#options;
    if (typeof token !== "function") return token ?? "";
    let timer;
    const late = new Promise((_, reject) => {
      timer = setTimeout(() => reject(new Error("it has not returned in time")), tokenWait);
    });
    try {
      return (await Promise.race([token(), late])) ?? "";
    } finally {
      clearTimeout(timer);
    }
  }

  #use(token) {
    this.#token = token;
    this.send(JSON.stringify({ type: "token", token }));
  }

  #sayHello() {
    this.#askedAt = performance.now();
    const hello = { token: this.#token, session: this.#session, connection: ++this.#number };
    this.send(JSON.stringify({ type: "hello", ...hello }));
  }

  #receive(text) {
    const message = parse(text);
    if (!message?.type) return this.#retry(lost("the server does not speak troupe's protocol"));
    this.#heardAt = performance.now();
    if (message.type === "wait") return void (this.#excusedUntil = this.#heardAt + toldToWait);
    const asked = this.#askedAt;
    this.#askedAt = undefined;
    if (message.type === "error") {
      const { problem } = message;
      message.error = errorOf(this.#nodes[this.#index], problem.status, JSON.stringify(problem));
      if (message.id === undefined) return this.#onRefused(message.error);
    }
    if (message.type === "welcome") this.#onWelcome(message);
    else if (message.type !== "pong") this.#owner.onMessage(message);
    if (asked === undefined || this.state !== "open") return;
    // Clients that leave a node which is only busy make it busier.
    this.#roundTrip = Math.max(Math.min(this.#heardAt - asked, 2_000), this.#roundTrip / 2);
    this.#watch();
  }

  #onWelcome(welcome) {
    // For another user, retried calls would be new calls.
    if (this.welcome && welcome.user !== this.welcome.user) {
      const users = `"${welcome.user}", but this client is of "${this.welcome.user}"`;
      return this.close(new TroupeError(`the token is of the user ${users}`, "refused"));
    }
    this.welcome = welcome;
    this.#refusals = 0;
    this.#renewBefore(performance.now() + 1_000 * (welcome.expires ?? Infinity));
    if (this.state === "open") return;
    this.#openedAt = performance.now();
    this.#excusedUntil = 0;
    this.#setState("open");
    this.#owner.onOpen();
  }

  #onRefused(error) {
    const renews = error.status === 401 && typeof this.#options.token === "function";
    if (renews) this.#token = undefined;
    if (renews && this.#refusals++ === 0) this.#refusedSince = performance.now();
    const hopeless = this.#refusals > 3 && performance.now() - this.#refusedSince > tokenWait;
    if (renews ? hopeless : isFinal(error)) this.close(error);
    else this.#retry(error);
  }

  // If no new token comes in time, the node ends the connection, and #connect() reports why.
  #renewBefore(end) {
    if (typeof this.#options.token !== "function" || end === Infinity) return;
    const socket = this.#socket;
    const renew = async () => {
      const token = await this.#askForToken().catch(() => this.#token);
      if (socket !== this.#socket) return;
      if (token === this.#token) return this.#renewBefore(end);
      this.#use(token);
    };
    const delay = (end - performance.now()) * (0.7 + Math.random() / 5);
    clearTimeout(this.#renewal);
    this.#renewal = setTimeout(renew, Math.min(Math.max(delay, 250), longestTimer));
  }

  #watch(lastChance = false) {
    const now = performance.now();
    if (this.#askedAt === undefined) {
      if (now - this.#openedAt > steadyAfter) this.#silences = 0;
      const { heartbeat = askAfter.idle } = this.#options;
      const due = this.#heardAt + (this.#owner.isWaiting() ? askAfter.waiting : heartbeat);
      if (now < due) return this.#after(due - now, () => this.#watch());
      this.#askedAt = now;
      this.send('{"type":"ping"}');
    }
    const whenOpen = this.#owner.isWaiting() ? patience.waiting : patience.idle;
    const usual = this.state === "open" ? whenOpen : patience.opening;
    const wait = usual * 2 ** Math.min(this.#silences, patience.doublings) + 2 * this.#roundTrip;
    const due = Math.max(this.#askedAt + wait, this.#excusedUntil);
    if (now < due) return this.#after(due - now, () => this.#watch());
    // This program may have been too busy to read the answer.
    if (!lastChance) return this.#after(20 + Math.min(now - due, wait), () => this.#watch(true));
    ++this.#silences;
    this.#retry(lost(`no answer from ${this.#nodes[this.#index]} within ${Math.round(wait)} ms`));
  }

  #retry(error) {
    if (this.state === "closed") return;
    const wasOpen = this.state === "open";
    if (wasOpen && performance.now() - this.#openedAt > 1_000) this.#failures = 0;
    this.#drop(abandoned);
    // The clients of a dead node spread over all others.
    const { length } = this.#nodes;
    const step = wasOpen ? 1 + Math.floor(Math.random() * (length - 1)) : 1;
    this.#index = (this.#index + step) % length;
    // One URL may be that of a load balancer, whose next choice is better.
    const rounds = Math.floor(this.#failures++ / Math.max(length, 3));
    const delay = Math.min(pause.first * 2 ** rounds, pause.longest);
    this.#after(delay * Math.random(), () => this.#connect());
    this.#setState("connecting", error);
  }

  #drop(code) {
    clearTimeout(this.#timer);
    clearTimeout(this.#renewal);
    const socket = this.#socket;
    this.#socket = this.#askedAt = undefined;
    if (socket === undefined) return;
    socket.onopen = socket.onmessage = socket.onclose = socket.onerror = () => {};
    if (code === abandoned && socket.terminate) socket.terminate();
    else socket.close(code);
  }

  #setState(state, error) {
    this.state = state;
    this.error = error;
    queueMicrotask(() => this.#options.onState?.(state, error));
  }

  #after(delay, act) {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(act, Math.min(delay, longestTimer));
  }
}

function urlOf(node) {
  if (!/^(http|ws)s?:\/\/[^/]/.test(node)) {
    throw new TypeError(`node "${node}": expected a URL such as wss://example.com`);
  }
  return `${node.replace(/^http/, "ws").replace(/([^/])(\/socket)?\/*$/, "$1")}/socket`;
}

function parse(text) {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function lost(why, cause) {
  return new TroupeError(why, "disconnected", { cause });
}
