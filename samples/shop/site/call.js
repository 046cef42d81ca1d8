// call(): calls an actor of the shop with plain fetch().

// A click that took effect minutes later would surprise the customer, so a call gives up soon.
const PATIENCE_MS = 8000;

/** An answer that a retry would not change. The members are those of the node's JSON. */
export class Problem extends Error {
  /** @param {{status: number, detail: string, error?: string, value?: any}} json */
  constructor({ status, detail, error, value }) {
    super(detail);
    this.status = status;
    this.error = error;
    this.value = value;
  }
}

/** Unlike crypto.randomUUID(), this also works on pages without HTTPS. */
export function randomId() {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/**
 * Resolves to the method's results. After any other error than a Problem, the call may have run.
 * @param {string} actor
 * @param {string} method
 * @returns {Promise<any>}
 */
export async function call(actor, method, params = {}, patienceMs = PATIENCE_MS) {
  // All attempts have one idempotency key, so they count once.
  const headers = { "Content-Type": "application/json", "Idempotency-Key": randomId() };
  const signal = AbortSignal.timeout(patienceMs);
  const request = { method: "POST", headers, body: JSON.stringify(params), signal };
  for (;;) {
    const answer = await fetch(`/actors/${actor}/${method}`, request).catch(() => null);
    const json = await answer?.json().catch(() => null);
    if (json && answer?.ok) return json;
    if (json && answer && answer.status < 502) throw new Problem(json);
    await new Promise((resolve) => setTimeout(resolve, 500));
    signal.throwIfAborted();
  }
}
