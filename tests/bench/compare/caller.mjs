// caller.mjs PLAN: calls troupe from JavaScript, in rounds. sides.py describes the plan and the rounds.
import { readFileSync } from "node:fs";
import { Agent, request } from "node:http";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { Client, SocketClient } from "../../../modules/clients/javascript/index.js";

const { way, servers, token, type, method, params, callers, keys } = JSON.parse(readFileSync(process.argv[2], "utf8"));

const through = (client) => (key) => client.actor(type, key)[method](params);

// Each way returns a function that makes one call.
const ways = {
  client: () => through(new Client(servers.map((server) => `http://${server}`))),
  socket: () => {
    const WebSocket = createRequire(import.meta.url)("ws");
    return through(new SocketClient(servers.map((server) => `ws://${server}`), { token, WebSocket }));
  },
  bare: () => {
    const [host, port] = servers[0].split(":");
    const agent = new Agent({ keepAlive: true });
    const headers = { "Content-Type": "application/json" };
    return (key) =>
      new Promise((resolve, reject) => {
        const path = `/actors/${type}/${key}/${method}`;
        request({ host, port, path, agent, headers, method: "POST" }, (response) => {
          const chunks = [];
          response.on("data", (chunk) => chunks.push(chunk));
          response.on("end", () => {
            const text = Buffer.concat(chunks).toString();
            if (response.statusCode === 200) resolve(JSON.parse(text));
            else reject(new Error(text));
          });
        }).on("error", reject).end(JSON.stringify(params));
      });
  },
};

const call = ways[way]();
const now = () => performance.now() / 1000;

async function round(seconds) {
  const began = now();
  const latencies = [];
  let sum = 0;
  async function caller() {
    for (let sent = began; sent < began + seconds; sent = now()) {
      const results = await call(String(Math.floor(Math.random() * keys)).padStart(8, "0"));
      latencies.push(now() - sent);
      sum += Number(results.value ?? results.items.at(-1).id);
    }
  }
  await Promise.all(Array.from({ length: callers }, caller));
  const elapsed = now() - began;
  const sorted = Float64Array.from(latencies).sort();
  const quantiles = [0.5, 0.99].map((part) => sorted[Math.floor(part * sorted.length)]);
  return [sorted.length, elapsed, ...quantiles, sum].join(" ");
}

console.log("ready");
for await (const line of createInterface({ input: process.stdin })) console.log(await round(Number(line)));
process.exit();
