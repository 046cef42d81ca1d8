// Scalars: converts times, durations and bytes between JavaScript and the texts in JSON.
import { Duration } from "./duration.js";

const latestTime = 8.64e15; // The highest value of a Date. It and its negative stand for infinity.

/**
 * For each Date that a node has sent, its time then and its JSON, which has the nanoseconds.
 * @type {WeakMap<Date, { time: number, text: string }>}
 */
const received = new WeakMap();

/** @param {Date} date It must be valid. */
export function textOfDate(date) {
  const known = received.get(date);
  if (known?.time === +date) return known.text;
  return Math.abs(+date) === latestTime ? String(+date * Infinity) : date.toJSON();
}

/**
 * A Date ends at milliseconds, and wants six digits and a sign for a year outside 0 to 9999.
 * @param {string} text
 */
export function dateOf(text) {
  if (text.length <= "2030-01-31T12:00:00.250Z".length && /^\d{4}-/.test(text)) return new Date(text);
  const [, sign, year, rest] = /** @type {string[]} */ (text.match(/^(-?)(\d*)(.*)$/));
  const plain = rest.replace(/(\.\d{3})\d+/, "$1");
  const time = year === "" ? NaN : Date.parse(`${sign || "+"}${year.padStart(6, "0")}${plain}`);
  const date = new Date(Number.isNaN(time) ? (sign ? -latestTime : latestTime) : time);
  if (plain !== rest) received.set(date, { time: +date, text });
  return date;
}

/**
 * Moves the point in the text, because multiplying 1.001 by 1000 would not give 1001.
 * @param {string} text
 */
export function durationOf(text) {
  return new Duration(Number(text.replace(/s$/, "e3")));
}

/** @param {Uint8Array} bytes */
export function toBase64(bytes) {
  const { Buffer } = globalThis;
  if (Buffer) return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return btoa(text);
}

/** @param {string} text */
export function fromBase64(text) {
  const { Buffer } = globalThis;
  // The copy is no Buffer, and shares its memory with none.
  if (Buffer) return new Uint8Array(Buffer.from(text, "base64"));
  const chars = atob(text);
  const bytes = new Uint8Array(chars.length);
  for (let i = 0; i < chars.length; ++i) bytes[i] = chars.charCodeAt(i);
  return bytes;
}
