// Duration: a length of time. It is no plain number, because a parameter must say its unit.

export class Duration {
  constructor(milliseconds) {
    if (typeof milliseconds !== "number" || Number.isNaN(milliseconds)) {
      throw new TypeError(`a Duration: expected a number of milliseconds, got ${milliseconds}`);
    }
    this.milliseconds = milliseconds;
    Object.freeze(this);
  }

  static milliseconds = (count) => new Duration(count);
  static seconds = (count) => new Duration(count * 1_000);
  static minutes = (count) => new Duration(count * 60_000);
  static hours = (count) => new Duration(count * 3_600_000);

  get seconds() {
    return this.milliseconds / 1_000;
  }

  valueOf() {
    return this.milliseconds;
  }

  toString() {
    if (!Number.isFinite(this.milliseconds)) return String(this.milliseconds);
    const [whole, fraction = ""] = Math.abs(this.milliseconds).toFixed(6).split(".");
    const digits = whole.padStart(4, "0");
    const seconds = `${digits.slice(0, -3)}.${digits.slice(-3)}${fraction}`.replace(/\.?0*$/, "");
    return `${this.milliseconds < 0 ? "-" : ""}${seconds}s`;
  }

  toJSON() {
    return this.toString();
  }
}
