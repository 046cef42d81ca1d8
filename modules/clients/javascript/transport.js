// Transport: sends one HTTP request. Under Node.js, that is done with node:http, because its fetch
// takes several times as much processor time. Elsewhere, and with the option `fetch`, it is fetch.

/**
 * @typedef {{ method?: string, headers?: Record<string, string>, body?: string }} Request
 * @typedef {{ read(): Promise<{ done?: boolean, value?: Uint8Array }>, cancel(): Promise<unknown> }} Reader
 *
 * @typedef {object} Answer The part of fetch's Response that the client uses.
 * @property {number} status
 * @property {{ get(name: string): unknown }} headers
 * @property {{ getReader(): Reader, cancel(): Promise<unknown> } | null} body
 * @property {() => Promise<string>} text
 * @property {boolean} [hasArrived] The whole body is there, so text() will not wait.
 *
 * @typedef {{ answer: Promise<Answer>, abort(): void }} Exchange
 * @typedef {(node: string, path: string, request: Request) => Exchange} Transport
 */

// In milliseconds, as for the fetch of Node.js. Routers and proxies forget idle connections.
const idleLimit = 4_000;

/** The transports that functions in the form of fetch stand for. @type {WeakMap<Function, Transport>} */
export const transports = new WeakMap();

/**
 * @param {typeof fetch | undefined} given The option `fetch`.
 * @returns {Transport}
 */
export function transportFor(given) {
  if (given) return transports.get(given) ?? byFetch(given);
  return (usual ??= byNodeIfThere() ?? byFetch((url, init) => fetch(url, init)));
}

/** All clients share its connections. @type {Transport | undefined} */
let usual;

/**
 * @param {typeof fetch} fetch
 * @returns {Transport}
 */
function byFetch(fetch) {
  return (node, path, { method, headers, body }) => {
    const connection = new AbortController();
    const { signal } = connection;
    const send = async () => fetch(`${node}/${path}`, { method, headers, body, signal, redirect: "manual" });
    return { answer: send(), abort: () => connection.abort() };
  };
}

/**
 * Bundlers follow imports, but not getBuiltinModule(), which Node.js has from 20.16 on. Other
 * runtimes imitate that, but their fetch is the faster way.
 * @returns {Transport | undefined}
 */
function byNodeIfThere() {
  const { process, navigator } = /** @type {any} */ (globalThis);
  const isNode = navigator?.userAgent?.startsWith("Node.js") ?? true;
  if (!isNode || !process?.getBuiltinModule) return undefined;
  /** @param {"node:http" | "node:https"} name */
  const by = (name) => {
    /** @type {typeof import("node:http")} */
    const { Agent, request } = process.getBuiltinModule(name);
    const agent = new Agent({ keepAlive: true, timeout: idleLimit });
    return byNode(request, () => agent);
  };
  /** @type {Transport | undefined} */
  let plain, /** @type {Transport | undefined} */ secure;
  return (node, path, request) =>
    (node.startsWith("https") ? (secure ??= by("node:https")) : (plain ??= by("node:http")))(node, path, request);
}

/**
 * @param {typeof import("node:http").request} send
 * @param {(request: Request) => import("node:http").Agent} agentFor
 * @returns {Transport}
 */
export function byNode(send, agentFor) {
  /** @type {Map<string, { host: string, port: string, prefix: string }>} */
  const places = new Map();
  /** @param {string} node */
  const placeOf = (node) => {
    const { hostname, port, pathname } = new URL(`${node}/`);
    const place = { host: hostname.replace(/^\[|\]$/g, ""), port, prefix: pathname };
    places.set(node, place);
    return place;
  };
  return (node, path, request) => {
    /** @type {import("node:http").ClientRequest | undefined} */
    let sent;
    /** @type {Promise<Answer>} */
    const answer = new Promise((resolve, reject) => {
      const { host, port, prefix } = places.get(node) ?? placeOf(node);
      const { method, headers, body } = request;
      sent = send({ host, port, path: prefix + path, method, headers, agent: agentFor(request) });
      sent.on("response", (message) => resolve(new NodeAnswer(message)));
      sent.on("error", (cause) => reject(new Error(cause.message, { cause })));
      sent.end(body);
    });
    return { answer, abort: () => void sent?.destroy() };
  };
}

/** Is its own `headers` and `body`, which saves two objects for each call. */
class NodeAnswer {
  #message;

  /** @param {import("node:http").IncomingMessage} message */
  constructor(message) {
    this.#message = message;
    this.status = message.statusCode ?? 0;
    this.headers = this.body = this;
  }

  get hasArrived() {
    return this.#message.complete;
  }

  /** @param {string} name */
  get(name) {
    return this.#message.headers[name.toLowerCase()];
  }

  /** @returns {Promise<string>} */
  text() {
    return new Promise((resolve, reject) => {
      if (this.#message.destroyed) throw new Error("the answer was cut off");
      /** @type {Buffer[]} */
      const parts = [];
      this.#message.on("data", (part) => parts.push(part)).on("error", reject);
      this.#message.on("end", () => resolve((parts.length === 1 ? parts[0] : Buffer.concat(parts)).toString()));
    });
  }

  /** @returns {Reader} */
  getReader() {
    const parts = this.#message[Symbol.asyncIterator]();
    return { read: () => parts.next(), cancel: () => this.cancel() };
  }

  async cancel() {
    if (this.hasArrived) this.#message.resume(); // Keeps the connection.
    else this.#message.destroy();
  }
}
