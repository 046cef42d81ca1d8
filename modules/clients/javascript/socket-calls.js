// SocketCalls: the unanswered calls of a SocketClient, which each new connection sends again.
import { TroupeError } from "./answers.js";
import { countdown, defaultTimeout, longestNodeTimeout } from "./refs.js";

const most = { calls: 65_536, bytes: 64 << 20 }; // Further calls fail at once.
const answerDelay = 500; // How many milliseconds after the time limit a node's answer may arrive.
const numbersBytes = 120; // What a message has beside its `text`, at most.
const encoder = new TextEncoder();

export class SocketCalls {
  #connection;
  // By id, in rising order. All that this connection has sent are older than all the others.
  #sent = new Map();
  #unsent = new Map();
  #bytes = 0;
  #sentBytes = 0;

  constructor(connection) {
    this.#connection = connection;
  }

  // Of the calls that this connection has sent, and that are not answered yet.
  get waitingBytes() {
    return this.#sentBytes;
  }

  // Resolves to the JSON of the results. If `check` is a promise, this call and all later ones wait
  // for it, and this one fails with its error.
  add(id, path, json, { timeout, signal, idempotencyKey, failFast, check }) {
    const type = path.startsWith("topics/") ? "publish" : "call";
    const head = JSON.stringify({ type, path: `/${path}`, idempotencyKey, failFast });
    const text = `${head.slice(0, -1)},"params":${json}}`;
    const bytes = encoder.encode(text).length + numbersBytes;
    const count = this.#sent.size + this.#unsent.size;
    if (count >= most.calls || this.#bytes > most.bytes) {
      check?.catch(() => {});
      const open = `${count} calls with ${this.#bytes} bytes are unanswered`;
      throw new TroupeError(`${open}; call ${path} later`, "overloaded");
    }
    const limit = Math.min(timeout ?? defaultTimeout, longestNodeTimeout);
    return new Promise((resolve, reject) => {
      const giveUp = (error) => {
        this.#take(id)?.reject(error);
        this.#pump();
      };
      const abort = () => giveUp(signal.reason);
      const late = () => giveUp(this.noAnswer(path, limit));
      const cancel = this.whenLate(limit + answerDelay, timeout, late);
      signal?.addEventListener("abort", abort);
      const release = () => {
        cancel();
        signal?.removeEventListener("abort", abort);
      };
      const times = { timeout, limit, left: countdown(limit) };
      const call = { path, text, bytes, check, ...times, resolve, reject, release };
      this.#unsent.set(id, call);
      this.#bytes += bytes;
      check?.then(() => {
        call.check = undefined;
        this.#pump();
      }, giveUp);
      this.#pump();
    });
  }

  onAnswer({ id, error, results }) {
    if (error) this.#take(id)?.reject(error);
    else this.#take(id)?.resolve(results);
    this.#pump();
  }

  resend() {
    this.#unsent = new Map([...this.#sent, ...this.#unsent]);
    this.#sent.clear();
    this.#sentBytes = 0;
    this.#pump();
  }

  failAll(error) {
    for (const id of [...this.#sent.keys(), ...this.#unsent.keys()]) this.#refuse(id, error);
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

  #pump() {
    if (this.#connection.state !== "open") return;
    const { calls, bytes } = this.#connection.welcome;
    for (const [id, call] of this.#unsent) {
      if (this.#sent.size >= calls || this.#sentBytes >= bytes || call.check) return;
      if (call.left() <= 0) {
        this.#take(id).reject(this.noAnswer(call.path, call.limit));
      } else if (call.bytes > bytes) {
        const text = `the call has ${call.bytes} bytes; at most ${bytes} are allowed`;
        this.#refuse(id, new TroupeError(text, "refused", { status: 413 }));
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

  #refuse(id, cause) {
    const { retried, reject } = this.#take(id);
    const text = `the call may have run; then: ${cause.message}`;
    reject(retried ? new TroupeError(text, "disconnected", { cause }) : cause);
  }

  #take(id) {
    const call = this.#sent.get(id) ?? this.#unsent.get(id);
    if (call === undefined) return undefined;
    if (this.#sent.delete(id)) this.#sentBytes -= call.bytes;
    this.#unsent.delete(id);
    this.#bytes -= call.bytes;
    call.release();
    return call;
  }
}
