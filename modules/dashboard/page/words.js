// How the dashboard writes numbers and times.

export const count = (n) => {
  if (n < 10000) return Math.round(n).toLocaleString("en");
  return n < 1e6 ? `${(n / 1e3).toFixed(n < 1e5 ? 1 : 0)}k` : `${(n / 1e6).toFixed(1)}M`;
};
export const percent = (part, whole) => {
  if (!whole) return "–";
  return part > 0 && part < whole / 100 ? "< 1 %" : `${Math.round((100 * part) / whole)} %`;
};
export const plural = (n, noun, nouns = `${noun}s`) => `${count(n)} ${n === 1 ? noun : nouns}`;
export const rate = (n) => (n > 0 && n < 10 ? n.toFixed(1) : count(n));

export const milliseconds = (ms) => {
  if (ms === 0) return "–"; // There were no calls.
  if (ms >= 1000) return `${(ms / 1000).toFixed(1)} s`;
  return `${ms.toFixed(ms < 1 ? 2 : ms < 10 ? 1 : 0)} ms`;
};
export const timeOfDay = (ms) => new Date(ms).toLocaleTimeString("en-GB");
export const duration = (ms) => {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  return seconds < 86400 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86400)} d`;
};

// Returns the milliseconds of a time in JSON, or NaN if there is none.
export const timeOf = (text) => (text ? Date.parse(text.replace(/(\.\d{3})\d+/, "$1")) : NaN);

// All times are in the browser's zone, and say so: 2030-01-31 12:00:00 GMT+1.
const ZONE = new Intl.DateTimeFormat("en-GB", { timeZoneName: "short" });
export const fullTime = (ms) => {
  if (!Number.isFinite(ms)) return "never";
  const zone = ZONE.formatToParts(ms).find(({ type }) => type === "timeZoneName").value;
  return `${new Date(ms).toLocaleString("sv")} ${zone}`;
};

// The node's sentence about a wait gives its limit in UTC.
export const withLocalTimes = (text) =>
  text.replace(/(?<= until )\d{4}-\d\d-\d\dT[\d:]{8}Z/g, (time) => fullTime(timeOf(time)));
