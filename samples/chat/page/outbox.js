// Outbox: what a user has typed in this tab and no room has yet. It outlasts a reload, and the end of
// the user's token, but no other user gets to see it.

/** @typedef {{id: string, room: string, text: string, refusal?: string}} Post */

export class Outbox {
  user = "";
  draft = "";
  /** @type {Post[]} In the order in which they are sent. */
  posts = [];

  constructor() {
    this.load();
  }

  load() {
    Object.assign(this, JSON.parse(sessionStorage.outbox ?? "{}"));
  }

  /** Forgets everything, unless it is of this user. @param {string} user */
  giveTo(user) {
    if (user !== this.user) Object.assign(this, { user, draft: "", posts: [] });
    this.save();
  }

  /** @param {string} room @param {string} text */
  add(room, text) {
    // Pages without HTTPS do not have crypto.randomUUID().
    this.posts.push({ id: crypto.getRandomValues(new Uint32Array(2)).join("-"), room, text });
    this.save();
  }

  /** @param {string} id */
  remove(id) {
    this.posts = this.posts.filter((post) => post.id !== id);
    this.save();
  }

  save() {
    sessionStorage.outbox = JSON.stringify(this);
  }
}
