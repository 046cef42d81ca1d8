// Cluster: real nodes for tests, which can be killed and started again.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";

const programs = process.env.NODE_BIN;

// The options of tests that need nodes.
export const needsNodes = {
  timeout: 60_000,
  skip: !programs && "set NODE_BIN to the directory with troupe-bank and the other samples",
};

// Returns a server on this port, or null if another has it.
function listen(port) {
  const server = createServer().listen(port, "127.0.0.1").unref();
  return once(server, "listening").then(
    () => server,
    () => null,
  );
}

// Returns a port that no program uses. The system gives other programs only ports above 32768.
// This process keeps the next port as a lock, so that no other node of these tests gets the same.
export async function freePort() {
  for (let port = 22_000; ; port += 2) {
    const probe = (await listen(port + 1)) && (await listen(port));
    if (probe) return once(probe.close(), "close").then(() => port);
  }
}

export class Cluster {
  #program;
  #nodes = [];
  #join;
  #settings;
  #env;

  // Starts nodes that run `program`, such as "troupe-bank", and waits until they answer. They end
  // with the test `t`. `settings` returns further settings for the node with an index.
  static async start(t, program, { nodes = 3, settings = () => [], env = {} } = {}) {
    const cluster = new Cluster();
    t.after(() => cluster.#nodes.forEach((_, index) => cluster.kill(index)));
    cluster.#settings = settings;
    cluster.#env = env;
    cluster.#program = join(programs, program);
    while (cluster.#nodes.length < nodes) cluster.#nodes.push({ port: await freePort() });
    cluster.#join = cluster.#nodes.map(({ port }) => `127.0.0.1:${port}`).join();
    cluster.#nodes.forEach((_, index) => cluster.startNode(index));
    for (const url of cluster.urls) {
      while (!(await fetch(`${url}/actors`).catch(() => null))?.ok) await setTimeout(20);
    }
    return cluster;
  }

  get urls() {
    return this.#nodes.map(({ port }) => `http://127.0.0.1:${port}`);
  }

  startNode(index) {
    const node = this.#nodes[index];
    const settings = [
      "--listen",
      `127.0.0.1:${node.port}`,
      "--join",
      this.#join,
      "--log-level",
      "error",
    ];
    settings.push("--name", `n${index}`, "--expect", this.#nodes.length, ...this.#settings(index));
    // Nodes read the environment as settings, and do not know NODE_BIN.
    const options = { env: this.#env, stdio: ["ignore", "ignore", "inherit"] };
    node.process = spawn(this.#program, settings, options);
  }

  pid(index) {
    return this.#nodes[index].process.pid;
  }

  // Sends a signal to a node. SIGKILL is kill -9, and SIGSTOP makes the node silent.
  kill(index, signal = "SIGKILL") {
    this.#nodes[index].process.kill(signal);
  }

  // The same, but waits until the node has ended.
  end(index, signal) {
    const ended = once(this.#nodes[index].process, "exit");
    this.kill(index, signal);
    return ended;
  }
}
