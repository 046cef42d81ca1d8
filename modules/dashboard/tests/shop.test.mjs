// The daily work of support and on-call, in a real browser, on three real nodes of the shop.
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { Client } from "../../clients/javascript/index.js";
import { Cluster } from "../../clients/javascript/test/cluster.js";
import {
  button,
  launch,
  newDirectory,
  openWindow,
  PHONE,
  picture,
  shows,
  SLOWDOWN,
  until,
} from "./browser.mjs";
import { Provider } from "./provider.mjs";

const LONG_KEY = "k".repeat(200);
const NAMES = ["josé", "Zoë Müller", "王伟", 'say "hi"', "50% off", "<b>tom</b>", LONG_KEY];

const focused = (page) => page.evaluate(() => document.activeElement.textContent.trim());

async function search(page, text) {
  await page.locator("#search").fill(text);
  await page.keyboard.press("Enter");
}

// Presses a button that asks first, and returns the question.
async function confirm(page, pressed, answer = "accept") {
  const asked = once(page, "dialog").then(([dialog]) =>
    dialog[answer]().then(() => dialog.message()),
  );
  await pressed.click();
  return asked;
}

test("the dashboard of the shop", { timeout: 380_000 * SLOWDOWN }, async (parent) => {
  const directory = newDirectory();
  const provider = await Provider.start(parent);
  let payments = provider.url;
  const cluster = await Cluster.start(parent, "troupe-till-shop", {
    settings: (index) => [
      "--data-dir",
      join(directory, `n${index}`),
      "--payments",
      payments,
      "--workers",
      "1",
    ],
  });
  const [home] = cluster.urls;
  const client = new Client(cluster.urls);
  const customer = (key) => client.actor("Customer", key);
  const browser = await launch(parent);

  async function open(t, hash, options) {
    const page = await openWindow(t, browser, options);
    await page.goto(`${home}/${hash}`);
    return page;
  }
  async function order(key, id, count = 2) {
    await client.actor("Cart", key).add({ product: "tea", count });
    await customer(key).order({ id });
  }
  const becomes = (key, id, pattern) =>
    until(async () => {
      const { status, detail } = (await customer(key).describeWorkflow({ id })).workflow;
      return pattern.test(`${status} ${detail}`);
    });
  const paid = (key, id, count) =>
    order(key, id, count).then(() => becomes(key, id, /waits for signal/));
  async function restartAll() {
    for (const index of [0, 1, 2]) await cluster.end(index);
    for (const index of [0, 1, 2]) cluster.startNode(index);
  }

  await client.actor("Product", "tea").offer({ cents: 450, count: 10_000 });
  await Promise.all([...NAMES, "tom"].map((name) => paid(name, "first")));
  await paid("ann", "A-100", 20);
  await customer("ann").shipped({ id: "A-100", parcel: "DHL 4711" });
  await becomes("ann", "A-100", /^completed/);

  await parent.test(
    "the search finds keys as they were typed, conditions and orders",
    async (t) => {
      const page = await open(t, "");
      const matches = async (text) => {
        await search(page, text);
        await shows(page, ".title", `Search for ${text}`);
        await page.locator("#matches ul").waitFor({ state: "attached" });
        return (await page.locator("#matches a").allTextContents()).sort();
      };
      for (const name of NAMES) {
        assert.deepEqual(await matches(name), [`Cart/${name}`, `Customer/${name}`]);
        await search(page, `Customer/${name}`); // What is shown can be pasted.
        await shows(page, "#its-workflows", `first of Customer/${name}`);
      }
      assert.deepEqual(await matches("tom"), [
        "Cart/<b>tom</b>",
        "Cart/tom",
        "Customer/<b>tom</b>",
        "Customer/tom",
      ]);
      assert.deepEqual(await matches("Customer where spent > 5000"), ["Customer/ann"]);
      assert.deepEqual(await matches("customer WHERE spent > 5000 AND NOT spent = 1"), [
        "Customer/ann",
      ]);
      assert.deepEqual(await matches("Customer/nobody"), []);
      await shows(page, "#matches", "There is no actor Customer/nobody");
      await search(page, "Customer where spend > 1");
      await shows(page, "#matches .problem", "one of the fields spent");
      await search(page, "A-100");
      await (await shows(page, "#by-id a", "A-100 of Customer/ann")).click();
      await shows(
        page,
        "#workflow",
        /arguments\s*{"id":"A-100","cents":0}\s*result\s*{"cents":9000}/,
      );
      await shows(
        page,
        ".steps .done",
        /POST \/charges.*"cents":9000.*201.*"client_secret":"<secret>"/s,
      );
      await shows(page, ".steps .done", /Cart.checkOut.*"product":"tea","count":20/s);
      await shows(page, ".steps .done", "DHL 4711");
      await picture(page, "completed");
    },
  );

  await parent.test("each view has an address, and Back returns to the view before", async (t) => {
    const page = await open(t, "#Customer/50% off");
    await shows(page, "#its-workflows", "first of Customer/50% off");
    await page.goto(`${home}/#Customer/ann`);
    await shows(page, "#state", '"spent": 9000');
    await page.goBack();
    await shows(page, ".title", "Customer/50% off");
    await page.goto(`${home}/#Customer/nobody`);
    await shows(page, "#actor", "There is no such actor");
    await client.actor("Product", "mate").offer({ cents: 1, count: 1 });
    await page.goto(`${home}/#Product/mate`);
    await shows(page, "#state", '"stock": 1');
    await fetch(`${home}/actors/Product/mate`, { method: "DELETE" });
    await shows(page, "#actor", "There is no such actor");
    assert.equal(await page.locator("#state").count(), 0);
  });

  await parent.test(
    "a declined charge, and one that got 401, do not read like a paid one",
    async (t) => {
      await order("bob", "declined", 30);
      await becomes("bob", "declined", /^failed/);
      provider.refusals.set("/charges", 401);
      await order("bob", "unknown");
      await becomes("bob", "unknown", /^failed/);
      provider.refusals.clear();
      const page = await open(t, "#/workflows?status=failed");
      await (await shows(page, "#workflows a", "declined of")).click();
      await shows(
        page,
        ".steps .bad",
        /refused.*POST \/charges.*"cents":13500.*402.*insufficient_funds/s,
      );
      await shows(page, ".steps .done", /Product.putBack.*compensation.*{"count":30}/s);
      await picture(page, "declined");
      await page.goBack();
      await (await shows(page, "#workflows a", "unknown of")).click();
      await shows(page, ".steps .bad", /refused.*POST \/charges.*401.*<b>not now<\/b>/s);
    },
  );

  await parent.test("a provider that is down is named, and its workflows are listed", async (t) => {
    const page = await open(t, "");
    await shows(page, "h1", "All is well");
    provider.stop();
    const before = provider.ledger.length;
    await Promise.all(Array.from({ length: 30 }, (_, i) => order(`guest${i}`, `B-${i}`)));
    await shows(page, ".headline.warning h1", `${provider.url} keeps failing`);
    await picture(page, "provider-down");
    await page.getByRole("link", { name: "See the work that waits" }).click();
    const failing = page.locator("#failing");
    await button(failing, "Show more").focus();
    await page.keyboard.press("Enter");
    await failing.locator("li").nth(29).waitFor();
    assert.equal(await focused(page), "That is all");
    await button(failing, "Retry now").first().click();
    await shows(page, "#failing", "is tried again now");
    await provider.listen();
    await shows(page, "#failing", "None.");
    await shows(page, "h1", "All is well");
    assert.equal(provider.ledger.length, before + 30);
  });

  await parent.test(
    "a refund that was refused is sent again, but not by another site",
    async (t) => {
      await paid("cy", "C-1", 3);
      provider.refusals.set("/refunds", 403);
      const page = await open(t, "#/workflow?actor=Customer/cy&id=C-1");
      // All times are in one zone, and name it.
      const waiting = await shows(
        page,
        "#workflow",
        /waits for signal "shipped" until [-\d: ]+CES?T/,
      );
      assert.doesNotMatch(await waiting.innerText(), /\d\d:\d\d:\d\d(?! CES?T)/);
      await confirm(page, button(page, "Cancel it"));
      await shows(page, ".steps .bad", /POST \/refunds.*"cents":1350.*403/s);
      await page.getByRole("link", { name: "Repairs 1" }).click();
      const letter = await shows(
        page,
        "#dead-letters li",
        /POST \/refunds {"payment":"\w+","cents":1350}.*403/s,
      );
      await picture(page, "dead-letter");
      const question = await confirm(page, button(letter, "Discard"), "dismiss");
      assert.match(question, /never do this work.*"cents":1350/s);
      provider.refusals.clear();

      const stranger = createServer((_, response) => response.end("<title>another site</title>"));
      await once(stranger.listen(0, "127.0.0.1"), "listening");
      t.after(() => stranger.close());
      const foreign = await page.context().newPage();
      await foreign.goto(`http://127.0.0.1:${stranger.address().port}/`);
      const retry = `${home}/dead-letters/*/retry`;
      await foreign.evaluate(
        (url) => fetch(url, { method: "POST", mode: "no-cors" }).then(() => {}),
        retry,
      );
      const posted = foreign.waitForResponse(retry);
      await foreign.evaluate((action) => {
        document.body
          .appendChild(Object.assign(document.createElement("form"), { action, method: "post" }))
          .submit();
      }, retry);
      assert.equal((await posted).status(), 403);
      assert.equal((await (await fetch(`${home}/dead-letters`)).json()).count, 1);
      await foreign.close();

      await letter.getByRole("link", { name: "Customer/cy" }).click();
      await shows(page, "#its-workflows", "1 failed compensation");
      await button(page.locator("#dead-letters"), "Retry").click();
      await shows(page, "#dead-letters", /Retried 1 dead letter.*None\./s);
      await (await shows(page, "#its-workflows a", "C-1/retry-")).click();
      await shows(page, ".steps .done", /POST \/refunds.*"cents":1350.*201/s);
      assert.deepEqual(
        provider.ledger.filter((line) => line.startsWith("refunded")),
        ["refunded 1350"],
      );
    },
  );

  await parent.test(
    "a form calls a method, and the actor's view shows all that it has",
    async (t) => {
      const page = await open(t, "#Till/1");
      await page.getByText("Call a method").click();
      await page.getByLabel("Method").selectOption("open");
      await page.getByLabel("code").fill("sesame");
      await page.getByLabel("receipts").fill("many");
      await button(page, "Call open").click();
      await shows(page, "#call .problem", "field receipts");
      await page.getByLabel("receipts").fill("70");
      await page.getByLabel("lanes").fill("[1, 2]");
      await page.getByLabel("express").check();
      await button(page, "Call open").click();
      await shows(
        page,
        "#state",
        /"code": "<secret>",\s*"lanes": \[\s*1,\s*2\s*\],\s*"express": true/,
      );
      await shows(page, "#reminders", /close.*due/s);
      await page.getByText("receipts: 70 entries").click();
      await button(page.locator("#maps"), "Show more").click();
      await shows(page, "#maps li li", "receipt 69");
      assert.equal(await page.locator("#maps li li").count(), 70);
      await page.getByLabel("First key").fill("68");
      await page.keyboard.press("Enter");
      await shows(page, "#maps li li:first-child", "receipt 68");

      await page.goto(`${home}/#Cart/dan`);
      await page.getByText("Call a method").click();
      await page.getByLabel("Method").selectOption("add");
      await page.getByLabel("product").fill("tea");
      await button(page, "Call add").dblclick();
      await shows(
        page,
        "#call",
        'add has answered {"lines":[{"product":"tea","count":1,"cents":450}]}',
      );
      assert.equal((await client.actor("Cart", "dan").checkOut()).lines.length, 1);
    },
  );

  await parent.test("a state is mended only in the version that was seen", async (t) => {
    const page = await open(t, "#Customer/ann");
    const edit = async (from, to) => {
      const state = page.getByLabel("New state");
      await state.fill((await state.inputValue()).replace(from, to));
    };
    await page.getByText("Change the state").click();
    await edit("9000", "8100");
    await shows(page, "#difference", /spent\s*9000 becomes 8100/);
    await page.getByLabel("Reason").fill("ticket 17");
    await page.getByLabel("Your name").fill("support");
    await paid("ann", "A-101", 1);
    await customer("ann").shipped({ id: "A-101", parcel: "DHL 4712" });
    await shows(page, "#state pre", '"spent": 9450');
    await button(page, "Apply this difference").click();
    await shows(page, "#patch", "nothing was applied");
    await button(page, "Begin again").click();
    await edit("9450", '"a lot"');
    await button(page, "Apply this difference").click();
    await shows(page, "#patch [role=alert]", "field spent");
    await edit('"a lot"', "8550");
    await picture(page, "actor");
    await button(page, "Apply this difference").click();
    await shows(page, "#state pre", '"spent": 8550');
    await shows(page, "#patches", /ticket 17.*support.*9450.*8550/s);
  });

  await parent.test(
    "on a phone, a chosen workflow comes into view, and nothing is too wide",
    async (t) => {
      const page = await open(t, "#/workflows?status=running", PHONE);
      await button(page, "Show more").click();
      const link = page.locator("#workflows li a").nth(30);
      await link.scrollIntoViewIfNeeded();
      const [name, scrolled] = [await link.textContent(), await page.evaluate(() => scrollY)];
      assert.ok(scrolled > 2 * PHONE.viewport.height);
      await link.click();
      await shows(page, ".steps", "POST /charges");
      const { y } = await page.locator(".title").boundingBox();
      assert.ok(y > 0 && y < PHONE.viewport.height / 2, `the title is at ${y}`);
      await picture(page, "phone-workflow");
      await page.goBack();
      await shows(page, "#workflows a:focus", name);
      assert.equal(await page.evaluate(() => scrollY), scrolled);

      for (const [hash, ready] of [
        [`#Customer/${LONG_KEY}`, "#its-workflows li"],
        [`#/search?q=${LONG_KEY}`, "#matches li"],
        [`#/workflow?actor=Customer/${LONG_KEY}&id=first`, ".steps"],
        ["#/workflows?q=Customer/k", "#workflows li"],
        ["#/", ".top li"],
      ]) {
        await page.goto(`${home}/${hash}`);
        await page.locator(ready).first().waitFor();
        assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 390, hash);
        if (ready.startsWith("#its")) await picture(page, "phone-actor");
      }
    },
  );

  await parent.test("a long history begins at its end, and is turned page by page", async (t) => {
    await client.actor("Till", "2").weigh({ id: "long", parcels: 250 });
    const page = await open(t, "#/workflow?actor=Till/2&id=long");
    await shows(page, ".steps li:last-child", /answer\s*249/);
    assert.equal(await page.locator(".steps li").count(), 100);
    await button(page, "150 earlier steps").click();
    await button(page, "50 earlier steps").click();
    await shows(page, ".steps li:first-child", /answer\s*0/);
    assert.equal(await focused(page), "0 earlier steps");
  });

  await parent.test("a stuck workflow and a paused run are listed, and mended", async (t) => {
    client
      .actor("Till", "3")
      .restock({ product: "tea" })
      .catch(() => {});
    await until(() => provider.deliveriesAsked > 0);
    payments = `${provider.url}/v2`; // The replay of each order now makes another request.
    await restartAll();
    await customer("tom").shipped({ id: "first", parcel: "DHL 1" });
    const page = await open(t, "#/repairs");
    await shows(page, "#stuck li", /first of Customer\/tom.*differs from its history/s);
    const run = await shows(
      page,
      "#runs li",
      /Till.restock.*with other arguments.*Product.putBack/s,
    );
    await run.getByText("Parameters").click();
    await shows(page, "#runs li", '{"product":"tea"}');
    await picture(page, "repairs");
    const phone = await open(t, "#/repairs", PHONE);
    await shows(phone, "#runs li", "Till.restock");
    await shows(phone, "#stuck li", "Customer/tom");
    await picture(phone, "phone-repairs");
    await button(page.locator("#stuck"), "Retry now").click();
    await shows(page, "#stuck", "Workflow first of Customer/tom is tried again now");
    await button(run, "Retry").click();
    await shows(page, "#runs", "Retried 1 run");

    payments = provider.url;
    provider.delivers = true;
    await restartAll();
    await shows(page, "h1", "1 run is paused");
    await confirm(page, button(page.locator("#runs"), "Accept"));
    await shows(page, "#runs", /Accepted 1 run.*None\./s);
    await customer("tom").retryStuckWorkflow({ id: "first" });
    await shows(page, "#stuck", "None.");
    await page.goto(`${home}/#Till/3`);
    await shows(page, "#state", '"restocked": 1');
  });

  await parent.test(
    "a stop is no failure, and without a majority no write is served",
    async (t) => {
      const page = await open(t, "");
      await shows(page, "#summary", "3 of 3 nodes answer");
      await cluster.end(2, "SIGTERM");
      await shows(page, ".events .warning", "n2 was stopped");
      await shows(page, ".node.warning", /n2\s*stopped/);
      assert.match(await page.locator(".headline").innerText(), /n2 is stopped/);
      assert.doesNotMatch(
        await page.locator(".events").innerText(),
        /did not answer.*n2 is stopping/s,
      );
      await picture(page, "stopped");
      cluster.startNode(2);
      await shows(page, ".events", /n2 was started again.*n2 was stopped/s);
      await shows(page, "#summary", "3 of 3 nodes answer");

      await Promise.all([cluster.end(1), cluster.end(2)]);
      for (let i = 0; i < 15; ++i)
        fetch(`${home}/actors/Cart/late${i}/checkOut`, { method: "POST" }).catch(() => {});
      await shows(page, "h1", "No write is served. n1 and n2 do not answer");
      await shows(page, "#summary", "1 of 3 nodes answers");
      await shows(page, ".figures", "256 of 256 shards serve no write");
      await shows(page, ".events .bad", "lost their majority");
      await picture(page, "no-majority");
    },
  );
});

test(
  "an action needs the same right as its command",
  { timeout: 120_000 * SLOWDOWN },
  async (t) => {
    const permissions = join(newDirectory(), "permissions.toml");
    const [reader, clerk] = ["r", "c"].map((letter) => letter.repeat(32));
    const principal = (name, token, rules) =>
      `[[principal]]\nname = "${name}"\ntoken = "${token}"\nallow = ${JSON.stringify(rules)}\n`;
    writeFileSync(
      permissions,
      principal("reader", reader, ["Product.look"]) +
        principal("clerk", clerk, ["Product", "Product.$list"]),
    );
    const cluster = await Cluster.start(t, "troupe-till-shop", {
      nodes: 1,
      settings: () => ["--permissions", permissions],
    });
    await new Client(cluster.urls, { token: clerk })
      .actor("Product", "tea")
      .offer({ cents: 450, count: 10 });
    const page = await openWindow(t, await launch(t));
    const useToken = async (within, token) => {
      await page.locator(`${within} [name=token]`).first().fill(token);
      await page.keyboard.press("Enter");
    };
    await page.goto(`${cluster.urls[0]}/#Product/tea`);
    await useToken("#actor", reader);
    await shows(page, "#actor .problem", "principal reader may not");
    await page.getByText("Call a method").click();
    await page.getByLabel("Method").selectOption("putBack");
    await page.getByLabel("count").fill("5");
    await button(page, "Call putBack").click();
    await shows(page, "#call .problem", "Product.putBack");
    await useToken("#call", clerk);
    await button(page, "Call putBack").click();
    await shows(page, "#state", '"stock": 15');

    await page.getByText("Change the state").click();
    await page.getByLabel("New state").fill('{"cents": 1, "stock": 15}');
    await page.getByLabel("Reason").fill("a bargain");
    await button(page, "Apply this difference").click();
    await shows(page, "#patch .problem", "Product.$patch");
  },
);
