// Two users chat in a real browser while a node is killed. `./dev browser` runs this test.
//
// It starts three processes, unless CHAT_NODES has the URLs of running nodes. CHAT_KILL is then a
// shell command that kills node $1, counted from 1.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import test from "node:test";
import { promisify } from "node:util";
import { Cluster, freePort } from "../../modules/clients/javascript/test/cluster.js";
import { launch } from "../../modules/dashboard/tests/browser.mjs";
import { fillIn, say, showsAll, texts } from "./chat_user.mjs";

const { SCREENSHOTS, CHAT_NODES, CHAT_KILL } = process.env;
const grace = 10_000;

async function startNodes(t) {
  if (CHAT_NODES) {
    const kill = (index) => promisify(execFile)("sh", ["-c", CHAT_KILL, "sh", index + 1]);
    return { publicUrls: CHAT_NODES.split(","), kill };
  }
  const hosts = [];
  while (hosts.length < 3) hosts.push(`127.0.0.1:${await freePort()}`);
  const publicUrls = hosts.map((host) => `http://${host}`);
  const cluster = await Cluster.start(t, "troupe-chat-node", {
    env: { CHAT_SECRET: randomUUID(), CHAT_NODES: publicUrls.join() },
    settings: (index) => ["--public-listen", hosts[index]],
  });
  return { publicUrls, kill: (index) => cluster.kill(index) };
}

// Posts "1" to "100" in five seconds, and notes each list of users that the page shows from now on.
async function chatter() {
  const [users, form] = document.querySelectorAll("#users, #say");
  window.lists = [];
  new MutationObserver(() => lists.push(users.textContent)).observe(users, { childList: true });
  for (let n = 1; n <= 100; n++) {
    form.text.value = n;
    form.requestSubmit();
    await new Promise((resolve) => window.setTimeout(resolve, 50));
  }
}

test("the chat", { timeout: 300_000 }, async (t) => {
  const nodes = await startNodes(t);
  const browser = await launch(t);
  const problems = [];

  async function signIn(name, { password, only, width = 900 } = {}) {
    const page = await browser.newPage({ viewport: { width, height: 560 } });
    page.on("pageerror", (error) => problems.push(error.message));
    if (only) await page.route("**/nodes.txt", (route) => route.fulfill({ body: only }));
    await page.goto(nodes.publicUrls[0]);
    await fillIn(page, name, password);
    return page;
  }
  async function nodeOf(page) {
    const status = await page.locator("#status", { hasText: " at " }).textContent();
    return nodes.publicUrls.findIndex((url) => status.includes(new URL(url).host));
  }
  const ann = await signIn("ann");
  const bob = await signIn("bob");
  for (const page of [ann, bob]) await showsAll(page, "#users li", ["ann", "bob"]);

  await t.test("refuses a wrong password", async () => {
    const thief = await signIn("ann", { password: "a good guess" });
    await showsAll(thief, "#error", ["This name has another password."]);
    await thief.close();
  });

  await t.test("shows posts as text, with their authors, also after a reload", async () => {
    const posts = ["Hello, Bob! Grüße!", "<img src=x onerror=alert(1)>"];
    await say(ann, posts[0]);
    await showsAll(bob, "#posts span", [posts[0]]);
    await say(bob, posts[1]);
    await showsAll(ann, "#posts span", posts);
    await ann.reload();
    await showsAll(ann, "#posts span", posts);
    await showsAll(ann, "#posts b", ["ann", "bob"]);
    if (SCREENSHOTS) await ann.screenshot({ path: `${SCREENSHOTS}/chat.png` });
  });

  await t.test("keeps rooms apart", async () => {
    await ann.getByRole("link", { name: "games" }).click();
    await showsAll(bob, "#users li", ["bob"], grace / 2);
    await showsAll(ann, "#posts li", []);
    await bob.getByRole("link", { name: "games" }).click();
    for (const page of [ann, bob]) await showsAll(page, "#users li", ["ann", "bob"]);
  });

  await t.test("loses no post when a node dies, and only a user who cannot return", async () => {
    const victim = await nodeOf(ann);
    const cleo = await signIn("cleo", { only: nodes.publicUrls[victim], width: 360 });
    await cleo.getByRole("link", { name: "games" }).click();
    for (const page of [ann, bob]) await showsAll(page, "#users li", ["ann", "bob", "cleo"]);

    const chatting = Promise.all([ann, bob].map((page) => page.evaluate(chatter)));
    await ann.locator("#posts .mine").nth(10).waitFor();
    await nodes.kill(victim);
    await chatting;
    await say(cleo, "Can anybody hear me?");
    await showsAll(cleo, "#waiting span", ["Can anybody hear me?"]);
    await cleo.getByText("You are offline").waitFor();
    assert.ok((await cleo.locator("#log").boundingBox()).width > 350, "posts fill a phone");
    if (SCREENSHOTS) await cleo.screenshot({ path: `${SCREENSHOTS}/chat-phone.png` });
    const all = Array.from({ length: 100 }, (_, n) => `${n + 1}`);
    for (const page of [ann, bob]) {
      await showsAll(page, "#users li", ["ann", "bob"]);
      await showsAll(page, "#posts .mine span", all);
      await showsAll(page, "#posts li:not(.mine) span", all);
      assert.notEqual(await nodeOf(page), victim);
      assert.deepEqual(await page.evaluate("lists.filter((l) => !l.startsWith('annbob'))"), []);
      await showsAll(page, "#error", [""]);
      await showsAll(page, "#waiting li", []);
    }
    assert.deepEqual(await texts(ann, "#posts li"), await texts(bob, "#posts li"));
  });

  await t.test("lets a user who leaves the page go at once", async () => {
    await bob.goto("about:blank");
    await showsAll(ann, "#users li", ["ann"], grace / 2);
  });

  await t.test("signs out and in, even if the node that has served the page is gone", async () => {
    await ann.route("**/*", (route) => route.abort());
    await ann.getByText("Sign out").click();
    await ann.getByLabel("Password").waitFor();
    await showsAll(ann, "#posts li", []);
    await fillIn(ann, "dora");
    await showsAll(ann, "#users li", ["dora"]);
    await showsAll(ann, "#error", [""]);
  });
  assert.deepEqual(problems, []);
});
