// Ledger: users who count and talk in rooms, and notice what is lost, doubled or out of order.
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { many, until } from "./plaza.mjs";

const inRoom = 5;

export class Ledger {
  #users;
  #playing;
  #stops = false;

  // Each of the `users` makes three calls at once, about `every` so many milliseconds.
  static async start(plaza, { users, every, urls }) {
    const ledger = new Ledger();
    ledger.#users = await many(users, async (i) => {
      const user = { name: `u${i}`, room: `r${Math.floor(i / inRoom)}`, rounds: 0, heard: {} };
      const onState = (state) => state === "open" && (user.opened = performance.now());
      user.client = plaza.login(user.name, { urls, onState });
      user.listening = listen(user, await user.client.subscribe("Crier", user.room));
      return user;
    });
    ledger.#playing = Promise.all(ledger.#users.map((user) => ledger.#play(user, every)));
    return ledger;
  }

  // Causes a fault, and waits until each user has been served again. Returns in milliseconds when
  // the users who had to move were `back`, and the longest wait of each user for its `calls`.
  async through(fault) {
    const begun = performance.now();
    for (const user of this.#users) user.longest = 0;
    fault();
    const rounds = this.#users.map((user) => user.rounds);
    await until(() => this.#users.every((user, i) => user.rounds > rounds[i] + 1));
    const back = this.#users.map((user) => user.opened - begun).filter((ms) => ms > 0);
    return { back, calls: this.#users.map((user) => user.longest) };
  }

  // Returns how many calls and deliveries were right.
  async check() {
    this.#stops = true;
    await this.#playing;
    for (const { name, room, rounds, client } of this.#users) {
      assert.equal((await client.actor("Stall", name).value()).value, 2 * rounds);
      const readers = this.#users.filter((user) => user.room === room);
      await until(() => readers.every((reader) => reader.heard[name] === rounds));
    }
    const rounds = this.#users.reduce((sum, user) => sum + user.rounds, 0);
    return { calls: 3 * rounds, deliveries: inRoom * rounds };
  }

  async #play(user, every) {
    const stall = user.client.actor("Stall", user.name);
    while (!this.#stops) {
      await setTimeout(2 * every * Math.random());
      const [round, begun] = [user.rounds + 1, performance.now()];
      const [first, , second] = await Promise.all([
        stall.add({ by: 1 }),
        stall.say({ topic: user.room, text: `${user.name} ${round}` }),
        stall.add({ by: 1 }),
      ]);
      assert.deepEqual([first.value, second.value], [2 * round - 1, 2 * round]);
      user.longest = Math.max(user.longest, performance.now() - begun);
      user.rounds = round;
    }
  }
}

async function listen({ heard }, messages) {
  for await (const { method, params } of messages) {
    assert.equal(method, "said");
    const [name, round] = params.text.split(" ");
    assert.equal(Number(round), (heard[name] = (heard[name] ?? 0) + 1));
  }
}
