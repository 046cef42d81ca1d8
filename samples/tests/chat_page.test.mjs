// The page of the chat in a real browser: sessions that end, long outages, and a phone.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHmac, randomUUID } from "node:crypto";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { test } from "node:test";
import { promisify } from "node:util";
import { Client } from "../../modules/clients/javascript/index.js";
import { Cluster, freePort } from "../../modules/clients/javascript/test/cluster.js";
import {
  button,
  launch,
  newDirectory,
  openWindow,
  PATIENCE_MS,
  PHONE,
  picture,
  shows,
  SLOWDOWN,
  until,
} from "../../modules/dashboard/tests/browser.mjs";
import { fillIn, say, showsAll } from "./chat_user.mjs";

const SECRET = randomUUID();

function expiredToken(sub) {
  const text = [{ alg: "HS256" }, { sub, exp: 1 }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
    .join(".");
  return `${text}.${createHmac("sha256", SECRET).update(text).digest("base64url")}`;
}

// Leads the sockets of a page to a port, and can be cut while the page itself still loads.
async function lineTo(t, port) {
  const connections = [];
  let isCut = false;
  const server = createServer((client) => {
    if (isCut) return client.destroy();
    connections.push(client);
    pipeline(client, connect(port, "127.0.0.1"), client, () => {});
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const cut = () => {
    isCut = true;
    for (const connection of connections) connection.destroy();
  };
  t.after(() => (cut(), server.close()));
  return { url: `http://127.0.0.1:${server.address().port}`, cut, mend: () => (isCut = false) };
}

test("a node without CHAT_SECRET opens no public port", async () => {
  const addresses = [
    "--listen",
    `127.0.0.1:${await freePort()}`,
    "--public-listen",
    `127.0.0.1:${await freePort()}`,
  ];
  const program = join(process.env.NODE_BIN, "troupe-chat-node");
  const started = promisify(execFile)(program, addresses, { env: {}, timeout: PATIENCE_MS });
  await assert.rejects(started, {
    killed: false,
    stderr: /variable CHAT_SECRET must have the secret/,
  });
});

test("the page of the chat", { timeout: 380_000 * SLOWDOWN }, async (parent) => {
  const directory = newDirectory();
  const ports = [await freePort(), await freePort(), await freePort()];
  const urls = ports.map((port) => `http://127.0.0.1:${port}`);
  const cluster = await Cluster.start(parent, "troupe-chat-node", {
    env: { CHAT_SECRET: SECRET, CHAT_NODES: urls.join() },
    settings: (index) => [
      `--public-listen=127.0.0.1:${ports[index]}`,
      `--data-dir=${join(directory, `n${index}`)}`,
      "--workers=1",
    ],
  });
  const client = new Client(cluster.urls);
  const postsIn = async (room) =>
    (await client.actor("Room", room).look()).view.posts.map(({ text }) => text);
  const browser = await launch(parent);
  const tokenOf = (page) => page.evaluate(() => sessionStorage.token);
  async function statusAt(url, token) {
    const headers = { Authorization: `Bearer ${token}` };
    return (await fetch(`${url}/actors/Room/lobby/look`, { headers }).catch(() => null))?.status;
  }

  async function signIn(t, name, room, { line, options, within = browser } = {}) {
    const page = await openWindow(t, within, options);
    if (line) await page.route("**/nodes.txt", (route) => route.fulfill({ body: line.url }));
    await page.goto(`${urls[0]}/#${room}`);
    await fillIn(page, name);
    await shows(page, "#users li", name);
    return page;
  }

  let revoked;
  await parent.test(
    "a sign-out ends the session in all its tabs, and no other session",
    async (t) => {
      const first = await signIn(t, "ann", "lobby");
      const phone = await signIn(t, "ann", "lobby");
      const opened = first.waitForEvent("popup"); // Like a duplicate, it copies the sessionStorage.
      await first.evaluate(() => void open(location.href));
      const second = await opened;
      await shows(second, "#users li", "ann");
      revoked = await tokenOf(second);
      await first.getByLabel("Message").fill("a private draft");
      await button(first, "Sign out").click();
      await shows(second, "#error", "Your session has ended");
      assert.equal(await second.getByLabel("Message").isVisible(), false);
      for (const url of urls) await until(async () => (await statusAt(url, revoked)) === 401);
      await until(() => first.evaluate(() => !sessionStorage.revoking));
      await showsAll(first, "#error", [""]);
      await say(phone, "still here");
      await showsAll(phone, "#posts span", ["still here"]);

      await fillIn(first, "ann", "a good guess");
      await shows(first, "#error", "This name has another password.");
      assert.equal(await first.getByLabel("Name").inputValue(), "ann");
      await fillIn(first, "bob");
      await showsAll(first, "#users li", ["ann", "bob"]);
      assert.equal(await first.getByLabel("Message").inputValue(), "");
      assert.doesNotMatch(await first.evaluate(() => JSON.stringify(sessionStorage)), /private/);
    },
  );

  await parent.test("Back shows nothing of a session that has ended on a later page", async (t) => {
    const caching = await launch(t, [], { ignoreDefaultArgs: ["--disable-back-forward-cache"] });
    const page = await signIn(t, "gus", "attic", { within: caching });
    await say(page, "a private post");
    await showsAll(page, "#posts span", ["a private post"]);
    await page.getByLabel("Message").fill("a private draft");
    await page.evaluate(() => (window.isTheFirst = true));
    await page.goto(`${urls[0]}/index.html#attic`);
    await button(page, "Sign out").click();
    await page.evaluate(() => history.back());
    // Playwright's locators do not follow a page out of that cache.
    const look = (ask) => page.evaluate(ask).catch(() => false);
    await until(() => look(() => window.isTheFirst && !document.querySelector("#login").hidden));
    const all = () =>
      document.body.textContent + document.forms.say.text.value + JSON.stringify(sessionStorage);
    assert.doesNotMatch(await page.evaluate(all), /private/);
  });

  await parent.test(
    "waiting posts outlast a reload and the token, and a sign-out an outage",
    async (t) => {
      const line = await lineTo(t, ports[0]);
      const page = await signIn(t, "cleo", "help", { line });
      line.cut();
      await say(page, "one");
      await say(page, "two");
      await page.getByLabel("Message").fill("half a thou");
      await page.evaluate((token) => (sessionStorage.token = token), expiredToken("cleo"));
      await page.reload();
      await showsAll(page, "#waiting span", ["one", "two"]);
      await shows(page, "#offline", "You are offline");
      line.mend();
      await shows(page, "#error", "Sign in again as cleo, and what you have written is kept");
      await picture(page, "chat-expired");
      await fillIn(page, "cleo");
      await showsAll(page, "#posts span", ["one", "two"]);
      await showsAll(page, "#waiting li", []);
      assert.equal(await page.getByLabel("Message").inputValue(), "half a thou");

      const token = await tokenOf(page);
      line.cut();
      await button(page, "Sign out").click();
      await page.reload();
      await shows(page, "#leaving", "Keep this tab open");
      assert.equal(await statusAt(urls[0], token), 200);
      line.mend();
      await until(async () => (await statusAt(urls[0], token)) === 401);
    },
  );

  await parent.test(
    "a post is neither blank nor doubled, and one that is refused can be sent again",
    async (t) => {
      const page = await signIn(t, "dora", "café");
      await showsAll(page, "#room", ["# café"]);
      await shows(page, "#about", "only its last 100 posts");
      await say(page, "   ");
      await say(page, "<b>one</b>");
      await showsAll(page, "#posts span", ["<b>one</b>"]);
      const room = new Client(urls, { token: await tokenOf(page) }).actor("Room", "café");
      await assert.rejects(room.say({ text: " \t" }), { error: "Refused" });
      const [{ id, text }] = (await room.look()).view.posts;
      await room.say({ id, text });
      assert.deepEqual(await postsIn("café"), ["<b>one</b>"]);

      await page.evaluate(() => {
        const posts = [{ id: "1", room: "café", text: "two", refusal: "No room." }];
        sessionStorage.outbox = JSON.stringify({ user: "dora", posts });
      });
      await page.reload();
      await button(page, "Send again").click();
      await showsAll(page, "#posts span", ["<b>one</b>", "two"]);
      await page.getByLabel("Message").evaluate((input) => input.removeAttribute("maxlength"));
      await say(page, "x".repeat(1501));
      await shows(page, "#waiting .failed", "Not sent: The post is too long.");
      await button(page, "Discard").click();
      await showsAll(page, "#waiting li", []);

      await page.getByLabel("Room").fill("王伟 2");
      await page.keyboard.press("Enter");
      await showsAll(page, "#room", ["# 王伟 2"]);
      await page.goto(`${urls[0]}/#50%`);
      await shows(page, "#error", "The name of a room");
      await showsAll(page, "#room", ["# 王伟 2"]);
    },
  );

  await parent.test("on a phone, new posts come into view above the keyboard", async (t) => {
    const page = await signIn(t, "eve", "games", { options: PHONE });
    const room = new Client(urls, { token: await tokenOf(page) }).actor("Room", "games");
    const isInView = (text) =>
      page.locator("#posts li", { hasText: text }).evaluate((item) => {
        const [post, log] = [item, item.closest("#log")].map((each) =>
          each.getBoundingClientRect(),
        );
        return post.top >= log.top && post.bottom <= log.bottom;
      });
    for (let n = 1; n <= 20; ++n) await room.say({ text: `post ${n}.` });
    await until(() => isInView("post 20."));
    await page.setViewportSize({ width: 390, height: 420 });
    await room.say({ text: "w".repeat(60) });
    await until(() => isInView("www"));
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 390);
    await picture(page, "chat-keyboard");

    // Whoever reads older posts is left there.
    await page.locator("#log").evaluate(
      (log) =>
        new Promise((resolve) => {
          log.addEventListener("scroll", () => resolve());
          log.scrollTop = 0;
        }),
    );
    await room.say({ text: "the last" });
    await shows(page, "#posts li", "the last");
    await picture(page, "chat-older");
    assert.ok(await isInView("post 1."));
  });

  await parent.test(
    "after six minutes without any node, the room opens and the posts arrive",
    async (t) => {
      const page = await openWindow(t, browser, PHONE);
      await page.clock.install();
      await page.goto(`${urls[0]}/#before`);
      await fillIn(page, "fay");
      await shows(page, "#users li", "fay");
      for (const index of [0, 1, 2]) cluster.kill(index, "SIGSTOP");
      await say(page, "sent, but not answered");
      await Promise.all([0, 1, 2].map((index) => cluster.end(index)));
      await page.getByRole("link", { name: "help" }).click();
      await showsAll(page, "#room", ["# help"]);
      await say(page, "anybody?");
      await page.clock.fastForward("06:00");
      await shows(page, "#offline", "You are offline");
      await picture(page, "chat-offline");
      for (const index of [0, 1, 2]) cluster.startNode(index);
      await shows(page, "#users li", "fay");
      await say(page, "back");
      await showsAll(page, "#posts .mine span", ["anybody?", "back"]);
      await showsAll(page, "#waiting li", []);
      assert.deepEqual(await postsIn("before"), ["sent, but not answered"]);
      for (const url of urls) await until(async () => (await statusAt(url, revoked)) === 401);
    },
  );
});
