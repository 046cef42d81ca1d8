// Connection: keeps one WebSocket to some node open, with a valid token.
//
// modules/public_port/socket/README.md describes the messages. All times are in milliseconds.
import { TroupeError, errorOf, isFinal } from "./answers.js";
import { randomKey } from "./refs.js";
import { askForToken, isExpired, tokenWait } from "./tokens.js";

const askAfter = { waiting: 200, idle: 2_000 }; // So long a silence is followed by a ping.
// How long a node may take to answer. Each failure doubles these, because the network may be slow.
const patience = { waiting: 500, idle: 1_000, hello: 1_000, doublings: 5 };
// While a long message is under way, a slow line needs more: for a TLS record, or a lost packet.
const slack = { freeBytes: 1_024, bytesPerMs: 8, most: 2_000 };
// How long a connection may take to open, in the first `tries`. Then the time doubles.
const opening = { usual: 1_000, tries: 4 };
// A URL that has become silent gets shorter tries. It may be that of a load balancer, which sends
// some of them to the frozen node again. They cannot run side by side, because a browser opens only
// one WebSocket to a host at a time. After the first `tries`, some are long, because the line may
// have become slow.
const reopening = { least: 100, roundTrips: 4, tries: 12, longEvery: 4 };
const pingEvery = 5_000; // Also while messages come, because the node's pings wait behind them (S4).
const transferLasts = 5_000; // After its last sign, a slow transfer counts as under way for so long.
const steadyAfter = 10_000; // A connection that has lasted so long makes up for earlier failures.
const toldToWait = 1_500; // A node that is not reading says so every second.
const pause = { first: 50, longest: 3_000 };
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
  #hasWarned = false;
  #failures = 0;
  #silences = 0;
  #silentNode; // Its URL, until the next welcome.
  #silentOpenings = 0;
  #roundTrip = 0; // Of late, if it was long.
  #bestRoundTrip = Infinity; // Of all connections, because nodes are busy when clients move.
  #openedAt;
  #heardAt;
  #askedAt; // Undefined unless the node has been silent since a ping or the hello.
  #pingedAt;
  #pings = 0; // Unanswered.
  #parts; // Of the long message that is arriving, or undefined.
  #transferredAt = -Infinity;
  #excusedUntil = 0;
  #timer;
  #renewal;

  // `owner` has waitingBytes(), makeClient(), onOpen(), onMessage(message) and onEnd(error).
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

  // Says whether a long message is under way, behind which an answer may be waiting.
  get isTransferring() {
    return this.state === "open" && performance.now() - this.#transferredAt < transferLasts;
  }

  send(text) {
    if (this.#socket?.readyState !== 1) return;
    // The node counts the age of a request from the ping before it.
    const isLong = text.length > slack.freeBytes && this.state === "open";
    if (isLong && performance.now() - this.#pingedAt > 1_000) this.#ping();
    this.#socket.send(text);
  }

  // Must be called when the owner begins to wait.
  expectAnswer() {
    this.#after(askAfter.waiting, () => this.#watch());
  }

  // A node takes messages in their order, so all later requests have the new token.
  async renew() {
    const session = this.#session;
    const token = await this.#askForToken();
    if (session === this.#session) this.#use(token);
  }

  // Begins a new session on a new connection, because the token may be that of another user.
  setToken(token) {
    this.#drop(1000);
    this.#options.token = token;
    this.#session = randomKey();
    this.#token = this.welcome = undefined;
    this.#refusals = 0;
    this.#after(0, () => this.#connect());
    this.#setState("connecting");
  }

  close(error) {
    if (this.state === "closed") return;
    this.#drop(1000);
    this.#setState("closed", error);
    this.#owner.onEnd(error);
  }

  async #connect() {
    const session = this.#session;
    const isNeedless = () => this.state === "closed" || session !== this.#session;
    try {
      const token = this.#token ?? (await this.#askForToken());
      if (isNeedless()) return;
      this.#token ??= token; // renew() may have been faster.
    } catch (cause) {
      if (isNeedless()) return;
      // Such as a wrong password, with which the function has tried to sign in.
      if (cause instanceof TroupeError && isFinal(cause)) return this.close(cause);
      return this.#retryForToken(lost(`the token function failed: ${cause?.message}`, cause));
    }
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

  #askForToken() {
    return askForToken(this.#options.token, this.#owner.makeClient);
  }

  #use(token) {
    this.#token = token;
    this.send(JSON.stringify({ type: "token", token }));
  }

  #sayHello() {
    this.#silentOpenings = 0;
    this.#askedAt = this.#pingedAt = performance.now();
    const hello = { token: this.#token, session: this.#session, connection: ++this.#number };
    this.send(JSON.stringify({ type: "hello", ...hello, parts: true, clock: clock() }));
  }

  #ping() {
    this.#pingedAt = performance.now();
    ++this.#pings;
    this.send(JSON.stringify({ type: "ping", clock: clock() }));
  }

  // Returns the message, or { type: "part" } if it is not complete yet (S10).
  #assemble(text) {
    if (text[0] === "+") {
      (this.#parts ??= []).push(text.slice(1));
      return { type: "part" };
    }
    const whole = text === "." ? this.#parts?.join("") : text;
    this.#parts = undefined;
    return parse(whole);
  }

  #receive(text) {
    const message = this.#assemble(text);
    if (!message?.type) return this.#retry(lost("the server does not speak troupe's protocol"));
    this.#heardAt = performance.now();
    if (message.type === "part" || message.type === "wait") this.#transferredAt = this.#heardAt;
    if (message.type === "wait") return void (this.#excusedUntil = this.#heardAt + toldToWait);
    const asked = this.#askedAt;
    this.#askedAt = undefined;
    if (message.type === "error") {
      const { problem } = message;
      message.error = errorOf(this.#nodes[this.#index], problem.status, JSON.stringify(problem));
      if (message.id === undefined) return this.#onRefused(message.error);
    }
    if (message.type === "welcome") this.#onWelcome(message);
    else if (message.type === "pong") this.#onPong();
    else if (message.type !== "part") this.#owner.onMessage(message);
    if (this.state !== "open") return;
    if (this.#heardAt - this.#pingedAt > pingEvery) this.#ping();
    if (asked === undefined) return;
    // Clients that leave a node which is only busy make it busier.
    this.#roundTrip = Math.max(Math.min(this.#heardAt - asked, 2_000), this.#roundTrip / 2);
    this.#watch();
  }

  #onPong() {
    if (--this.#pings > 0) return;
    this.#bestRoundTrip = Math.min(this.#bestRoundTrip, this.#heardAt - this.#pingedAt);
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
    this.#bestRoundTrip = Math.min(this.#bestRoundTrip, this.#openedAt - this.#pingedAt);
    this.#excusedUntil = 0;
    this.#silentNode = undefined;
    this.#setState("open");
    this.#owner.onOpen();
  }

  #onRefused(error) {
    // If no token has ever worked, a wrong one is a mistake that the developer must see at once.
    const mayPass = error.status === 401 && (this.welcome !== undefined || isExpired(error));
    if (!mayPass || typeof this.#options.token !== "function") {
      return isFinal(error) ? this.close(error) : this.#retry(error);
    }
    this.#token = undefined;
    if (this.#refusals++ === 0) this.#refusedSince = performance.now();
    const hopeless = this.#refusals > 3 && performance.now() - this.#refusedSince > tokenWait;
    if (hopeless) this.close(error);
    else if (this.#refusals === 1) this.#retry(error);
    else this.#retryForToken(error);
  }

  // Calls only wait meanwhile, so somebody has to say why.
  #retryForToken(error) {
    if (!this.welcome && !this.#options.onState && !this.#hasWarned) {
      console.warn(`troupe: ${error.message}; the client keeps trying`);
      this.#hasWarned = true;
    }
    this.#retry(error);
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
      const due = this.#heardAt + (this.#owner.waitingBytes() > 0 ? askAfter.waiting : heartbeat);
      if (now < due) return this.#after(due - now, () => this.#watch());
      this.#askedAt = now;
      this.#ping();
    }
    const isOpening = this.#socket?.readyState === 0;
    const wait = isOpening ? this.#timeToOpen() : this.#timeToAnswer();
    const due = Math.max(this.#askedAt + wait, this.#excusedUntil + this.#slack());
    if (now < due) return this.#after(due - now, () => this.#watch());
    // This program may have been too busy to read the answer.
    if (!lastChance) return this.#after(20 + Math.min(now - due, wait), () => this.#watch(true));
    const node = this.#nodes[this.#index];
    if (isOpening) ++this.#silentOpenings;
    else ++this.#silences;
    this.#silentNode = node;
    this.#moveOn(lost(`no answer from ${node} within ${Math.round(wait)} ms`), 0);
  }

  #timeToOpen() {
    const doubled = (times) => opening.usual * 2 ** Math.min(times, patience.doublings);
    if (this.#silentNode !== this.#nodes[this.#index] || this.#bestRoundTrip === Infinity) {
      return doubled(Math.max(this.#silentOpenings + 1 - opening.tries, 0));
    }
    const longTries = (this.#silentOpenings - reopening.tries) / reopening.longEvery;
    if (longTries >= 0 && Number.isInteger(longTries)) return doubled(longTries);
    return reopening.least + reopening.roundTrips * this.#bestRoundTrip;
  }

  #timeToAnswer() {
    const whenOpen = this.#owner.waitingBytes() > 0 ? patience.waiting : patience.idle;
    const usual = this.state === "open" ? whenOpen : patience.hello;
    const doublings = Math.min(this.#silences, patience.doublings);
    return usual * 2 ** doublings + 2 * this.#roundTrip + this.#slack();
  }

  #slack() {
    if (this.state !== "open") return 0;
    const bytes = this.#parts ? Infinity : this.#owner.waitingBytes() - slack.freeBytes;
    return Math.min(Math.max(bytes, 0) / slack.bytesPerMs, slack.most);
  }

  #retry(error) {
    if (this.state === "open" && performance.now() - this.#openedAt > 1_000) this.#failures = 0;
    // One URL may be that of a load balancer, whose next choice is better.
    const rounds = Math.floor(this.#failures++ / Math.max(this.#nodes.length, 3));
    this.#moveOn(error, Math.min(pause.first * 2 ** rounds, pause.longest) * Math.random());
  }

  #moveOn(error, delay) {
    if (this.state === "closed") return;
    this.#drop(abandoned);
    // The clients of a dead node spread over all others.
    const { length } = this.#nodes;
    const step = this.state === "open" ? 1 + Math.floor(Math.random() * (length - 1)) : 1;
    this.#index = (this.#index + step) % length;
    this.#after(delay, () => this.#connect());
    this.#setState("connecting", error);
  }

  #drop(code) {
    clearTimeout(this.#timer);
    clearTimeout(this.#renewal);
    const socket = this.#socket;
    this.#socket = this.#askedAt = this.#parts = undefined;
    this.#pings = this.#excusedUntil = 0;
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

function clock() {
  return Math.floor(performance.now()) + 1; // Nodes expect a number above 0.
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
