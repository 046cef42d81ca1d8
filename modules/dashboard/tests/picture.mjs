// picture.mjs FILE: takes the README's picture of the dashboard. Users chat on three real nodes for
// a minute, which fills the charts, and a node is killed shortly before the end.
import assert from "node:assert/strict";
import { createHmac, randomUUID } from "node:crypto";
import { createRequire } from "node:module";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { SocketClient } from "../../clients/javascript/index.js";
import { Cluster, freePort } from "../../clients/javascript/test/cluster.js";

const require = createRequire(import.meta.url);
const [{ chromium }, WebSocket] = [require("playwright-core"), require("ws")];
const USERS = 300;
const ROOMS = 60;
const PAUSE_MS = 1500; // Between two posts of a user, on average.

const secret = randomUUID();
function tokenOf(sub) {
  const text = [{ alg: "HS256" }, { sub, exp: Math.ceil(Date.now() / 1000) + 3600 }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
    .join(".");
  return `${text}.${createHmac("sha256", secret).update(text).digest("base64url")}`;
}

test("the picture", { timeout: 300_000 }, async (t) => {
  const hosts = [];
  while (hosts.length < 3) hosts.push(`127.0.0.1:${await freePort()}`);
  const cluster = await Cluster.start(t, "troupe-chat-node", {
    env: { CHAT_SECRET: secret },
    settings: (index) => ["--public-listen", hosts[index], "--workers", "1"],
  });
  const args = ["--no-sandbox", "--no-proxy-server", "--disable-gpu", "--disable-dev-shm-usage"];
  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args });
  t.after(() => browser.close());

  let ended = false;
  const clients = [];
  t.after(() => {
    ended = true;
    for (const client of clients) client.close();
  });
  async function chat(number) {
    const urls = hosts.map((host) => `ws://${host}`);
    const client = new SocketClient(urls, { token: tokenOf(`user${number}`), WebSocket });
    clients.push(client);
    const room = `room${number % ROOMS}`;
    const messages = await client.subscribe("RoomEvents", room);
    (async () => {
      for await (const message of messages) void message;
    })().catch(() => {});
    while (!ended) {
      await setTimeout(Math.random() * 2 * PAUSE_MS);
      await client.actor("Room", room).say({ text: "hello" });
    }
  }
  for (let number = 0; number < USERS; ++number) {
    chat(number).catch((error) => ended || t.diagnostic(error.message));
    await setTimeout(10);
  }
  // A public port always has some strangers, too.
  const strangers = setInterval(() => {
    const path = Math.random() < 0.7 ? "actors/Room/lobby/look" : "wp-login.php";
    fetch(`http://${hosts[0]}/${path}`).then((answer) => answer.text(), () => {});
  }, 400);
  t.after(() => clearInterval(strangers));

  const page = await browser.newPage({ viewport: { width: 1280, height: 900 } });
  const problems = [];
  page.on("pageerror", (error) => problems.push(error.message));
  await page.goto(cluster.urls[0]);
  await setTimeout(52_000);
  cluster.kill(1);
  await setTimeout(10_000);
  await page.locator(".public .figures", { hasText: `${USERS} users` }).waitFor();
  await page.locator(".refusals", { hasText: "no-token" }).waitFor();
  const nodes = await page.locator(".nodes").boundingBox();
  const clip = { x: 0, y: 0, width: 1280, height: nodes.y + nodes.height + 12 };
  await page.screenshot({ path: process.argv[2], fullPage: true, clip });
  assert.deepEqual(problems, []);
});
