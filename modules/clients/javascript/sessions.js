// Sessions: numbers the calls of a client, so that nodes can drop the answers that it has got
// (docs/channels.md C25).
import { randomKey } from "./refs.js";

// Nodes keep the answers from a session's oldest open call on. So a session that a slow call holds
// back takes only so many further calls, and the later ones go to another. Nodes allow 1,024.
const mostAhead = 256;

/**
 * @typedef {{ name: string, next: number, oldest: number, open: Set<number> }} Session
 * @typedef {{ session: Session, number: number, header: string }} Call
 */

export class Sessions {
  /** @type {Session[]} */
  #sessions = [];

  /**
   * Returns a new call, with the value of the header Troupe-Session for all its attempts.
   * @returns {Call}
   */
  begin() {
    let session = this.#sessions.find(({ next, oldest }) => next - oldest < mostAhead);
    if (session === undefined) {
      // The length of a key varies, and nodes want at least 20 characters.
      session = { name: randomKey().padEnd(20, "_"), next: 1, oldest: 1, open: new Set() };
      this.#sessions.push(session);
    }
    const number = session.next++;
    session.open.add(number);
    return { session, number, header: `${session.name} ${number} ${session.oldest}` };
  }

  /**
   * Says that the call is answered or given up, and will not be sent again.
   * @param {Call} call
   */
  end({ session, number }) {
    session.open.delete(number);
    while (session.oldest < session.next && !session.open.has(session.oldest)) ++session.oldest;
  }

  /**
   * Begins no more calls in the session of this one.
   * @param {Call} call
   */
  leave(call) {
    this.#sessions = this.#sessions.filter((session) => session !== call.session);
  }
}
