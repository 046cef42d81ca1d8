// SocketCalls: the unanswered calls of a SocketClient, which each new connection sends again.
//
// A read that is sent again runs again, and must not see its client's later changes. So a change is
// held back while a read of the same actor is open. A call gets its id when it is no longer held.
//
// A change must not be retried after its time limit, because the cluster may have forgotten its
// answer. So `timeout: Infinity` lifts the limit only while sending the call cannot run it twice.
import { TroupeError } from "./answers.js";
import { countdown, defaultTimeout, longestNodeTimeout } from "./refs.js";

const most = { calls: 65_536, bytes: 64 << 20 }; // Further calls fail at once.
const answerDelay = 500; // How many milliseconds after the time limit a node's answer may arrive.
const numbersBytes = 120; // What a message has beside its `text`, at most.
const encoder = new TextEncoder();

export class SocketCalls {
  #connection;
  #nextId;
  #isRead;
  #all = new Set();
  // By actor. Each has the `held` calls, and for each path the number of its other, `open` calls.
  #lanes = new Map();
  // By id, in rising order. All that this connection has sent are older than all the others.
  #sent = new Map();
  #unsent = new Map();
  #bytes = 0;
  #sentBytes = 0;

  // `isRead` gets the path of a method, and returns undefined until the schema has arrived.
  constructor(connection, { nextId, isRead }) {
    this.#connection = connection;
    this.#nextId = nextId;
    this.#isRead = isRead;
  }

  // Of the calls that this connection has sent, and that are not answered yet.
  get waitingBytes() {
    return this.#sentBytes;
  }

  // Resolves to the JSON of the results. If `check` is a promise, this call and all later ones wait
  // for it, and this one fails with its error. `described` resolves when the schema has arrived.
  add(path, json, { timeout, signal, idempotencyKey, failFast, check, described }) {
    const type = path.startsWith("topics/") ? "publish" : "call";
    const head = JSON.stringify({ type, path: `/${path}`, idempotencyKey, failFast });
    const text = `${head.slice(0, -1)},"params":${json}}`;
    const bytes = encoder.encode(text).length + numbersBytes;
    const count = this.#all.size;
    if (count >= most.calls || this.#bytes > most.bytes) {
      check?.catch(() => {});
      const open = `${count} calls with ${this.#bytes} bytes are unanswered`;
      throw new TroupeError(`${open}; call ${path} later`, "overloaded");
    }
    const limit = Math.min(timeout ?? defaultTimeout, longestNodeTimeout);
    return new Promise((resolve, reject) => {
      const giveUp = (error) => {
        this.#take(call)?.reject(error);
        this.#pump();
      };
      const abort = () => giveUp(signal.reason);
      const late = () => this.#hasNoLimit(call) || giveUp(this.noAnswer(path, limit));
      let cancel;
      const startClock = () => {
        cancel?.();
        cancel = this.whenLate(limit + answerDelay, timeout, late);
        call.left = countdown(limit);
      };
      signal?.addEventListener("abort", abort);
      const release = () => {
        cancel();
        signal?.removeEventListener("abort", abort);
      };
      const times = { timeout, limit, startClock };
      const lane = this.#laneOf(path);
      const call = { path, lane, text, bytes, check, ...times, resolve, reject, release };
      startClock();
      this.#all.add(call);
      this.#bytes += bytes;
      lane.held.add(call);
      this.#advance(lane);
      if (lane.held.has(call)) {
        described.then(() => {
          this.#advance(lane);
          this.#pump();
        });
      }
      check?.then(() => {
        call.check = undefined;
        this.#pump();
      }, giveUp);
      this.#pump();
    });
  }

  onAnswer({ id, error, results }) {
    const call = this.#take(this.#sent.get(id) ?? this.#unsent.get(id));
    if (error) call?.reject(error);
    else call?.resolve(results);
    this.#pump();
  }

  resend() {
    this.#unsent = new Map([...this.#sent, ...this.#unsent]);
    this.#sent.clear();
    this.#sentBytes = 0;
    this.#pump();
  }

  failAll(error) {
    for (const call of [...this.#all]) this.#refuse(call, error);
  }

  // Calls `act` after `ms`. Unless the program has chosen a `timeout`, it also waits for the end of
  // a slow transfer, which may be the answer. Returns a function that cancels it.
  whenLate(ms, timeout, act) {
    const look = () => {
      if (timeout !== undefined || !this.#connection.isTransferring) return act();
      timer = setTimeout(look, 1_000);
    };
    let timer = setTimeout(look, ms);
    return () => clearTimeout(timer);
  }

  noAnswer(path, limit) {
    const cause = this.#connection.error;
    const text = `no answer for ${path} within ${limit / 1_000} s`;
    return new TroupeError(cause ? `${text}: ${cause.message}` : text, "disconnected", { cause });
  }

  #hasNoLimit({ timeout, retried, path }) {
    return timeout === Infinity && (!retried || this.#isRead(path) === true);
  }

  #laneOf(path) {
    const [kind, type, key] = path.split("/");
    const actor = `${kind}/${type.toLowerCase()}/${key}`;
    if (!this.#lanes.has(actor)) this.#lanes.set(actor, { actor, held: new Set(), open: new Map() });
    return this.#lanes.get(actor);
  }

  // Queues the held calls up to the first that may be a change behind a read.
  #advance({ held, open }) {
    for (const call of held) {
      const holds = (path) => path !== call.path && this.#isRead(path) !== false;
      if ([...open.keys()].some(holds) && !this.#isRead(call.path)) return;
      held.delete(call);
      open.set(call.path, (open.get(call.path) ?? 0) + 1);
      call.id = this.#nextId();
      this.#unsent.set(call.id, call);
    }
  }

  #pump() {
    if (this.#connection.state !== "open") return;
    const { calls, bytes } = this.#connection.welcome;
    for (const [id, call] of this.#unsent) {
      if (this.#sent.size >= calls || this.#sentBytes >= bytes || call.check) return;
      if (this.#hasNoLimit(call)) call.startClock();
      if (call.left() <= 0) {
        this.#take(call).reject(this.noAnswer(call.path, call.limit));
      } else if (call.bytes > bytes) {
        const text = `the call has ${call.bytes} bytes; at most ${bytes} are allowed`;
        this.#refuse(call, new TroupeError(text, "refused", { status: 413 }));
      } else {
        this.#send(id, call);
      }
    }
  }

  #send(id, call) {
    if (this.#sent.size === 0) this.#connection.expectAnswer();
    this.#unsent.delete(id);
    this.#sent.set(id, call);
    this.#sentBytes += call.bytes;
    const [oldest] = this.#sent.keys();
    const timeout = call.timeout && Math.max(Math.ceil(call.left()), 1) / 1_000;
    const numbers = JSON.stringify({ id, oldest, timeout, retried: call.retried });
    this.#connection.send(`${numbers.slice(0, -1)},${call.text.slice(1)}`);
    call.retried = true;
  }

  #refuse(call, cause) {
    const { retried, reject } = this.#take(call);
    const text = `the call may have run; then: ${cause.message}`;
    reject(retried ? new TroupeError(text, "disconnected", { cause }) : cause);
  }

  // Returns undefined if the call has ended already.
  #take(call) {
    if (!this.#all.delete(call)) return undefined;
    const { id, path, lane } = call;
    if (this.#sent.delete(id)) this.#sentBytes -= call.bytes;
    this.#unsent.delete(id);
    this.#bytes -= call.bytes;
    call.release();
    if (!lane.held.delete(call)) lane.open.set(path, lane.open.get(path) - 1);
    if (lane.open.get(path) === 0) lane.open.delete(path);
    this.#advance(lane);
    if (lane.open.size === 0) this.#lanes.delete(lane.actor);
    return call;
  }
}
