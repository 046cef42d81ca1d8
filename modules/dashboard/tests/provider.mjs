// Provider: a payment provider that a test can stop, and can let refuse requests.
import { once } from "node:events";
import { createServer } from "node:http";
import { freePort } from "../../clients/javascript/test/cluster.js";

export class Provider {
  ledger = []; // Such as "charged 900".
  refusals = new Map(); // The status for a path.
  delivers = false; // Until then, it does not answer GET /delivery.
  deliveriesAsked = 0;
  #answers = new Map(); // Like a real one, it gives each idempotency key one answer.
  #server = createServer((request, response) => this.#serve(request, response));
  #port;

  static async start(t) {
    const provider = new Provider();
    provider.#port = await freePort();
    t.after(() => provider.stop());
    await provider.listen();
    return provider;
  }

  get url() {
    return `http://127.0.0.1:${this.#port}`;
  }

  listen() {
    return once(this.#server.listen(this.#port, "127.0.0.1"), "listening");
  }

  stop() {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  async #serve(request, response) {
    let body = "";
    for await (const part of request) body += part;
    if (request.url === "/delivery") {
      this.deliveriesAsked += 1;
      return this.delivers && response.end();
    }
    const key = request.headers["idempotency-key"];
    if (this.#answers.has(key)) response.setHeader("Idempotent-Replayed", "true");
    const [status, answer] = this.#answers.get(key) ?? this.#perform(request.url, JSON.parse(body));
    if (status < 500) this.#answers.set(key, [status, answer]);
    response.writeHead(status, { "Content-Type": "application/json" }).end(JSON.stringify(answer));
  }

  #perform(path, { cents }) {
    if (this.refusals.has(path)) return [this.refusals.get(path), { error: "<b>not now</b>" }];
    if (cents > 10_000) return [402, { error: "insufficient_funds" }];
    this.ledger.push(`${path === "/charges" ? "charged" : "refunded"} ${cents}`);
    return [201, { receipt: this.ledger.length, client_secret: "for the browser only" }];
  }
}
