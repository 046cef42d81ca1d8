// Answers: reads the answer to a request, which may be from a node or from a proxy.

export class TroupeError extends Error {
  constructor(message, kind, { status, cause } = {}) {
    super(message, { cause });
    this.name = "TroupeError";
    this.kind = kind;
    this.status = status;
  }
}

export class DeclaredError extends TroupeError {
  constructor(message, error, value) {
    super(message, "failed", { status: 422 });
    this.error = error;
    this.value = value;
  }
}

const declared = new Map();

export function declaredError(name) {
  if (!declared.has(name)) declared.set(name, class extends DeclaredError {});
  return declared.get(name);
}

// For each error that is from a node, the node's answer (RFC 9457).
export const problems = new WeakMap();

// Says whether a request that has failed with this status may succeed if it is retried.
export function isPassing(status) {
  if (status >= 500) return status !== 501;
  return (status >= 200 && status < 300) || [408, 421, 425, 429, 499].includes(status);
}

export function isFinal(error) {
  return error.kind !== "overloaded" && error.kind !== "disconnected";
}

// Returns the JSON object in an answer, which must have these members. Otherwise throws its error.
// `answer` has status, headers and text().
export async function objectOf(node, answer, ...members) {
  const text = await answer.text();
  const found = answer.status === 200 && objectIn(text, members);
  if (!found) throw errorOf(node, answer.status, text);
  return found;
}

// Returns a reader of the server-sent events in an answer. Otherwise throws its error.
export async function streamOf(node, answer) {
  const type = answer.headers.get("Content-Type");
  if (answer.status === 200 && /^text\/event-stream/i.test(type)) return answer.body.getReader();
  throw errorOf(node, answer.status, await answer.text());
}

function objectIn(text, members) {
  try {
    const value = JSON.parse(text);
    return /^\s*{/.test(text) && members.every((name) => name in value) ? value : undefined;
  } catch {
    return undefined;
  }
}

export function errorOf(node, status, text) {
  const problem = objectIn(text, ["title", "status", "detail"]);
  const words = text.slice(0, 200).replace(/\s+/g, " ").trim();
  const detail = problem?.detail ?? `${node}: unexpected answer with status ${status}: ${words}`;
  const error = new TroupeError(detail, kindOf(status, problem), { status });
  if (problem) problems.set(error, problem);
  if (problem?.reason) error.reason = problem.reason;
  if (problem?.code) error.code = problem.code;
  return error;
}

function kindOf(status, problem) {
  if (status === 429 || problem?.kind === "overloaded") return "overloaded";
  if (isPassing(status)) return "disconnected";
  if (status === 501) return "unimplemented";
  return status === 422 && problem ? "failed" : "refused";
}
