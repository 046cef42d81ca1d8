// Subscription: the place of a SocketClient's reader in a topic, and its unread messages.

// With so many unread messages, the subscription pauses, and the topic keeps the further ones.
const unreadMax = 1_024;

export class Subscription {
  begun; // Resolves when the place is known.

  #path;
  #place;
  #refs;
  #signal;
  #resume;
  #withdraw; // Undefined while it pauses.
  #unread = [];
  #wake;
  #fail;
  #end; // { error }, once it has ended.
  #reading = false;
  #abort = () => this.#close(this.#signal.reason);

  // `stand` adds a standing request to the client.
  constructor(path, { after, signal }, refs, stand) {
    this.#path = path;
    this.#place = after;
    this.#refs = refs;
    this.#signal = signal;
    signal?.addEventListener("abort", this.#abort);
    this.begun = new Promise((resolve, reject) => {
      this.#fail = reject;
      const request = {
        message: () => ({ type: "subscribe", path: `/${path}`, after: this.#place }),
        onAnswer: (message) => resolve(this.#add(message)),
        onEnd: (error) => this.#finish(error),
        undo: "unsubscribe",
      };
      this.#resume = () => (this.#withdraw ??= stand(request));
    });
    this.#resume();
  }

  close() {
    this.#close();
  }

  async *[Symbol.asyncIterator]() {
    if (this.#reading) throw new TypeError("only one loop can read a subscription");
    this.#reading = true;
    try {
      while (this.#unread.length > 0 || !this.#end) {
        if (this.#unread.length > 0) {
          const { place, method, params, user } = this.#unread.shift();
          yield this.#refs.messageOf(this.#path, place, method, params, user);
        } else {
          await new Promise((resolve) => {
            this.#wake = resolve;
            this.#resume();
          });
        }
      }
      if (this.#end.error) throw this.#end.error;
    } finally {
      this.#close();
    }
  }

  #add(message) {
    this.#place = message.place;
    if (message.type !== "message") return;
    if (this.#unread.push(message) >= unreadMax) this.#pause();
    this.#wake?.();
  }

  #pause() {
    this.#withdraw?.();
    this.#withdraw = undefined;
  }

  #close(error) {
    this.#unread = [];
    this.#finish(error);
  }

  #finish(error) {
    this.#end ??= { error };
    this.#signal?.removeEventListener("abort", this.#abort);
    this.#pause();
    this.#fail(error);
    this.#wake?.();
  }
}
