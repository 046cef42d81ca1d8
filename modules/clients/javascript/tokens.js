// Tokens: asks the option `token`, which is a text or a function, for the token of a client.

// In milliseconds. For the function to return, or to stop returning expired tokens.
export const tokenWait = 30_000;

// Resolves to a token, or to "" for an anonymous user. The function gets a client without a token,
// with which it can sign in: a call on its own client would wait for the function itself.
export async function askForToken(option, makeClient) {
  if (typeof option !== "function") return option ?? "";
  let client, timer;
  const anonymous = { actor: (type, key) => (client ??= makeClient()).actor(type, key) };
  const late = new Promise((_, reject) => {
    timer = setTimeout(() => reject(new Error("it has not returned in time")), tokenWait);
  });
  try {
    const token = (await Promise.race([option(anonymous), late])) ?? "";
    if (typeof token !== "string") throw new TypeError(`expected a string, got ${typeof token}`);
    return token;
  } finally {
    clearTimeout(timer);
    client?.close?.();
  }
}

// A login library may return an expired token from its cache for a while, if the clocks differ.
export function isExpired(error) {
  return error.reason === "expired-token";
}

// Returns the claims of a JWT without checking them, or none for another kind of token.
export function claimsOf(token) {
  try {
    return JSON.parse(atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/"))) ?? {};
  } catch {
    return {};
  }
}

// The token of an HTTP client. All calls share it, until it is old or a node has refused it.
export class TokenCache {
  #option;
  #makeClient;
  #asked; // A promise of the token, or undefined.
  #token;
  #oldAt = Infinity;

  constructor(option, makeClient) {
    this.#option = option;
    this.#makeClient = makeClient;
  }

  get canRenew() {
    return typeof this.#option === "function";
  }

  // Returns the token if get() would not wait.
  get known() {
    if (!this.canRenew) return this.#option ?? "";
    return Date.now() < this.#oldAt ? this.#token : undefined;
  }

  get() {
    if (Date.now() >= this.#oldAt) this.forget();
    if (this.#asked) return this.#asked;
    const asked = (this.#asked = askForToken(this.#option, this.#makeClient));
    const keep = (token) => {
      if (this.#asked !== asked) return;
      if (!token) return this.forget(); // The user may sign in at any time.
      // If this machine's clock is wrong, a refusal says when the token has expired.
      const left = 1_000 * claimsOf(token).exp - Date.now();
      this.#token = token;
      this.#oldAt = left > 0 ? Date.now() + 0.8 * left : Infinity;
    };
    asked.then(keep, () => keep(""));
    return asked;
  }

  // Many calls may be refused for the same token, and one new token is enough for all.
  onRefused(token) {
    if (token === this.#token) this.forget();
  }

  forget() {
    this.#asked = this.#token = undefined;
    this.#oldAt = Infinity;
  }
}
