// The page's requests to the nodes. They are those that docs/guide/http.md describes, so the page
// can do no more than its user could do with curl.
import { createContext } from "./htm-preact.js";

const READ_LIMIT_MS = 5000;
export const LONG_LIMIT_MS = 35_000; // A node gives up a call or a query after 30 s.

/**
 * @typedef {{name: string, state: boolean, workflows: boolean}} ActorType
 * @typedef {object} Session
 * @property {string} base The URL of the node from which the page reads, or "" for its own.
 * @property {string} token
 * @property {(token: string) => void} setToken
 * @property {ActorType[]} types
 */

export const SessionContext = createContext(
  /** @type {Session} */ ({ base: "", token: "", setToken: () => {}, types: [] }),
);

/** Why a request has failed. */
export class Problem extends Error {
  /**
   * @param {string} text
   * @param {number} [status] 0 if there was no answer.
   * @param {Record<string, any>} [body]
   */
  constructor(text, status = 0, body = {}) {
    super(text);
    this.status = status;
    this.body = body;
    /** It is useless to ask again, and the request has had no unknown effect. */
    this.final = status >= 400 && status < 500 && status !== 429;
  }

  /** @param {unknown} error */
  static of(error) {
    return error instanceof Problem ? error : new Problem(String(error), 400);
  }
}

/**
 * @param {string} url
 * @param {RequestInit} request
 * @param {number} limitMs
 * @returns {Promise<any>}
 */
async function send(url, request, limitMs) {
  let answer, body;
  try {
    answer = await fetch(url, { ...request, signal: AbortSignal.timeout(limitMs) });
    body = await answer.json();
  } catch (error) {
    if (answer && !answer.ok) throw new Problem(`The answer is ${answer.status}.`, answer.status);
    const isLate = error instanceof DOMException && error.name === "TimeoutError";
    throw new Problem(
      isLate ? `No answer within ${limitMs / 1000} s.` : "The node cannot be reached.",
    );
  }
  if (answer.ok) return body;
  throw new Problem(body.detail ?? body.errors?.[0] ?? body.title, answer.status, body);
}

/** @param {Session} session @returns {Record<string, string>} */
const headersOf = ({ token }) => (token ? { Authorization: `Bearer ${token}` } : {});

/**
 * Resolves to the JSON of the answer, or rejects with a Problem.
 * @param {Session} session
 * @param {string} path
 * @param {Record<string, string | number | null | undefined>} [query] Leaves out empty values.
 */
export function read(session, path, query = {}, limitMs = READ_LIMIT_MS) {
  const pairs = Object.entries(query)
    .filter(([, value]) => (value ?? "") !== "")
    .map(([name, value]) => `${name}=${encodeURIComponent(String(value))}`);
  const url = `${session.base}${path}${pairs.length > 0 ? "?" : ""}${pairs.join("&")}`;
  const credentials = session.base ? "include" : "same-origin";
  return send(url, { credentials, headers: headersOf(session) }, limitMs);
}

/**
 * Sends a request that changes something. Only the node from which the page has come takes it.
 * @param {Session} session
 * @param {string} path
 * @param {{method?: string, body?: string, key?: string}} [request] `key` is for idempotency.
 */
export function change(session, path, { method = "POST", body, key } = {}) {
  const headers = headersOf(session);
  if (body) headers["Content-Type"] = "application/json";
  if (key) headers["Idempotency-Key"] = key;
  return send(path, { method, headers, body }, LONG_LIMIT_MS);
}

/** @param {string} actor Such as "Customer/ann". */
export const typeOf = (actor) => actor.split("/", 1)[0];

/** The name of an actor spells some bytes of its key like \x0a. @param {string} actor */
export function pathOf(actor) {
  const type = typeOf(actor);
  const key = encodeURIComponent(actor.slice(type.length + 1));
  return `/actors/${encodeURIComponent(type)}/${key.replace(/%5Cx([0-9a-fA-F]{2})/g, "%$1")}`;
}

/** @param {Session} session @param {string} name */
export const findType = ({ types }, name) =>
  types.find((type) => type.name === name) ??
  types.find((type) => type.name.toLowerCase() === name.toLowerCase());
