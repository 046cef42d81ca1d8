// Plaza: real nodes of troupe-plaza, and users with the JavaScript client.
import { execFileSync } from "node:child_process";
import { createHmac, randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { setTimeout } from "node:timers/promises";
import { createSecureContext } from "node:tls";
import { SocketClient } from "../../../clients/javascript/index.js";
import { Cluster, freePort } from "../../../clients/javascript/test/cluster.js";

export const WebSocket = createRequire(import.meta.url)("ws");
export const slowdown = Number(process.env.TROUPE_TEST_SLOWDOWN ?? 1);
const rules = `allow = ["Stall/{user}", "read Crier/*", "publish Crier.said/*", "join Stall/*"]`;

export class Plaza {
  ports = [];
  #secret = randomBytes(32).toString("hex");
  #clients = [];
  #WebSocket = WebSocket;

  // All ends with the test `t`.
  static async start(t, { nodes = 3, tls = false } = {}) {
    const plaza = new Plaza();
    const folder = mkdtempSync(`${tmpdir()}/plaza-`);
    t.after(() => plaza.#clients.forEach((client) => client.close()));
    t.after(() => rmSync(folder, { recursive: true }));
    writeFileSync(`${folder}/secret`, plaza.#secret);
    writeFileSync(`${folder}/rules`, rules);
    while (plaza.ports.length < nodes) plaza.ports.push(await freePort());
    plaza.urls = plaza.ports.map((port) => `${tls ? "wss" : "ws"}://127.0.0.1:${port}`);
    const all = [`--public-rules=${folder}/rules`, `--public-jwt-secret-file=${folder}/secret`];
    if (tls) all.push(...plaza.#certify(folder));
    const settings = (index) => [...all, `--public-listen=127.0.0.1:${plaza.ports[index]}`];
    plaza.cluster = await Cluster.start(t, "troupe-plaza", { nodes, settings });
    await plaza.whole();
    return plaza;
  }

  // Waits until all nodes are ready, and all shards have their replicas.
  async whole() {
    const read = async (url) => (await fetch(url).catch(() => null))?.text();
    for (const url of this.cluster.urls) {
      await until(async () => /"ready"/.test(await read(`${url}/ready`)));
      await until(async () => /shards_incomplete\S* 0$/m.test(await read(`${url}/metrics`)));
    }
  }

  token(sub, seconds = 3_600) {
    const text = [{ alg: "HS256" }, { sub, exp: Math.ceil(Date.now() / 1_000 + seconds) }]
      .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
      .join(".");
    return `${text}.${createHmac("sha256", this.#secret).update(text).digest("base64url")}`;
  }

  login(user, { urls = this.urls, origin, ...options } = {}) {
    class OfPage extends WebSocket {
      constructor(url) {
        super(url, { origin });
      }
    }
    const usual = { token: this.token(user), WebSocket: origin ? OfPage : this.#WebSocket };
    this.#clients.push(new SocketClient(urls, { ...usual, ...options }));
    return this.#clients.at(-1);
  }

  #certify(folder) {
    const request =
      "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=plaza " +
      "-addext subjectAltName=IP:127.0.0.1 -keyout key -out cert";
    execFileSync("openssl", request.split(" "), { cwd: folder, stdio: "ignore" });
    const secureContext = createSecureContext({ ca: readFileSync(`${folder}/cert`) });
    this.#WebSocket = class extends WebSocket {
      constructor(url) {
        super(url, { secureContext });
      }
    };
    return [`--public-cert=${folder}/cert`, `--public-key=${folder}/key`];
  }
}

export async function until(holds) {
  for (const end = Date.now() + 30_000 * slowdown; !(await holds()); await setTimeout(10)) {
    if (Date.now() > end) throw new Error(`waited in vain for ${holds}`);
  }
}

// Resolves to the results of make(0) to make(count - 1), of which 100 run at once.
export async function many(count, make) {
  const made = [];
  while (made.length < count) {
    const length = Math.min(100, count - made.length);
    made.push(...(await Promise.all(Array.from({ length }, (_, i) => make(made.length + i)))));
  }
  return made;
}
