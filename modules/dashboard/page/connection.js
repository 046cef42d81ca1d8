// Connection: reads reports on the cluster from a node. If the node dies or stops responding,
// goes on with the next one.

const SILENCE_MS = 900; // Reports come every 500 ms.
const FIRST_REPORT_MS = 2500; // The first one takes longer, because the node first asks all others.
const LOOK_EVERY_MS = 100;
const TRY_AGAIN_MS = 500; // The pause when all nodes have been tried.

// Calls `change` as a Connection does. All tabs share one, if the browser can do that. Otherwise
// only the visible tabs keep theirs open.
export function followCluster(change) {
  const readAlone = () => {
    const connection = new Connection(change);
    document.addEventListener("visibilitychange", () => connection.setPaused(document.hidden));
    connection.setPaused(document.hidden);
  };
  if (!window.SharedWorker) return readAlone();
  const worker = new SharedWorker("/dashboard/shared_connection.js", { type: "module" });
  worker.onerror = readAlone;
  worker.port.onmessage = ({ data }) => change(data);
  worker.port.postMessage(true);
  addEventListener("pagehide", () => worker.port.postMessage(false));
  // The browser may have ended the worker while it kept this page for the button Back.
  addEventListener("pageshow", ({ persisted }) => persisted && location.reload());
}

export class Connection {
  // Calls `change` with the members of the page's state that change:
  //   report, received   the newest report, and when it came
  //   placement          which node has which replicas of the shards
  //   base               the URL of the node that has sent the report
  //   lost               null, or which node does not answer, which others there are, and whether
  //                      all nodes have been tried in vain
  constructor(change) {
    this.change = change;
    this.nodes = [{ name: "", base: "" }]; // The first one is the node that has sent this page.
    this.at = 0;
    this.failures = 0;
    this.looked = performance.now();
    this.open();
    setInterval(() => this.look(), LOOK_EVERY_MS);
  }

  setPaused(paused) {
    this.paused = paused;
    if (!paused) return this.open();
    this.source?.close();
    this.source = null;
  }

  open() {
    if (this.paused || this.source) return;
    const { base } = this.nodes[this.at];
    const source = new EventSource(`${base}/cluster/events`, { withCredentials: base !== "" });
    this.source = source;
    this.heard = performance.now();
    this.limit = FIRST_REPORT_MS;
    source.onerror = () => source === this.source && this.next();
    source.addEventListener("shards", ({ data }) => this.change({ placement: JSON.parse(data) }));
    source.addEventListener("status", ({ data }) => {
      this.heard = performance.now();
      this.limit = SILENCE_MS;
      this.failures = 0;
      const report = JSON.parse(data);
      this.learn(report);
      this.change({ report, received: Date.now(), lost: null, base });
    });
  }

  // Remembers the addresses of the other nodes.
  learn(report) {
    this.nodes[this.at].name = report.node;
    // Through a forwarded port or a load balancer, they lead nowhere or to other programs.
    const here = location.host.replace(/^localhost:/, "127.0.0.1:");
    const own = report.status.nodes.find(({ name }) => name === report.node);
    if (this.at === 0 && own?.address !== here) return;
    for (const { name, address } of report.status.nodes) {
      if (address && !this.nodes.some((known) => known.name === name)) {
        this.nodes.push({ name, base: `${location.protocol}//${address}` });
      }
    }
  }

  look() {
    const now = performance.now();
    // If the browser was busy, or shows another page, it reads reports late. This time does not
    // count as silence of the node.
    this.heard += Math.max(0, now - this.looked - LOOK_EVERY_MS);
    this.looked = now;
    if (this.source && now - this.heard > this.limit) this.next();
  }

  next() {
    this.source.close();
    this.source = null;
    const node = this.nodes[this.at].name || location.host;
    const others = this.nodes.filter(({ name, base }) => base && name !== node);
    this.failures += 1;
    this.change({ lost: { node, others, all: this.failures >= this.nodes.length } });
    this.at = (this.at + 1) % this.nodes.length;
    setTimeout(() => this.open(), this.failures < this.nodes.length ? 0 : TRY_AGAIN_MS);
  }
}
