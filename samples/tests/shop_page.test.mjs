// The page of the shop in a real browser, with a payment provider that fails in each way.
import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { Client } from "../../modules/clients/javascript/index.js";
import { Cluster, freePort } from "../../modules/clients/javascript/test/cluster.js";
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
} from "../../modules/dashboard/tests/browser.mjs";
import { Provider } from "../../modules/dashboard/tests/provider.mjs";

const SHOP = fileURLToPath(new URL("../shop", import.meta.url));
const HOST = "shop.internal"; // Unlike localhost, browsers do not trust it without HTTPS.

// Waits until the page has served the click before.
async function press(page, name) {
  await button(page, name).and(page.locator("[aria-disabled=false]")).click();
}

async function buy(page) {
  await press(page, "Add to the cart");
  await shows(page, "#cart", "1 × tea");
  await press(page, "Order");
  await shows(page, "#cart", "Your cart is empty");
}

test("the page of the shop", { timeout: 380_000 * SLOWDOWN, concurrency: true }, async (parent) => {
  const browser = await launch(parent, [`--host-resolver-rules=MAP ${HOST} 127.0.0.1`]);

  // Each test has a shop of its own, so they wait for their timers side by side.
  async function visit(t, { flags = [], stock = 100, cents = 450 } = {}) {
    const page = await openWindow(t, browser, PHONE);
    const provider = await Provider.start(t);
    const port = await freePort();
    const settings = [
      `--public-listen=127.0.0.1:${port}`,
      `--public-rules=${SHOP}/rules.toml`,
      `--public-pages=${SHOP}/site`,
      `--payments=${provider.url}`,
      `--data-dir=${newDirectory()}`,
      "--workers=1",
      ...flags,
    ];
    const cluster = await Cluster.start(t, "troupe-shop", { nodes: 1, settings: () => settings });
    const client = new Client(cluster.urls);
    await client.actor("Product", "tea").offer({ cents, count: stock });
    await page.goto(`http://${HOST}:${port}/`);
    await shows(page, "#orders", "None yet");
    const me = await page.locator("#me").textContent();
    return { page, provider, cluster, client, me, customer: client.actor("Customer", me) };
  }

  const cases = {
    async "a double click orders once, and a reload shows the cart, the order and its end"(t) {
      const { page, provider, customer } = await visit(t);
      assert.equal(await page.evaluate(() => isSecureContext), false);
      await press(page, "Add to the cart");
      await shows(page, "#cart", "1 × tea: €4.50");
      await page.reload();
      await shows(page, "#cart", "1 × tea: €4.50");
      await button(page, "Order").dblclick();
      await shows(page, "#orders li", /Order 1.*€4.50.*Paid, and waits to be shipped/);
      await press(page, "Add to the cart");
      assert.equal(await page.locator("#status", { hasText: "Sorry" }).count(), 0);
      await shows(page, "#cart", "1 × tea");
      await page.reload();
      await shows(page, "#orders li", "waits to be shipped");
      await customer.shipped({ id: "1", parcel: "DHL 1" });
      await shows(page, "#orders li", "Shipped.");
      assert.equal(await page.locator("#orders li").count(), 1);
      assert.deepEqual(provider.ledger, ["charged 450"]);
      assert.equal(await page.evaluate(() => innerWidth), PHONE.viewport.width);
      assert.ok((await button(page, "Order").boundingBox()).height >= 44);
      await picture(page, "shop");
    },

    async "nobody pays for what the page has not shown, and a sold-out product is called so"(t) {
      const { page, provider, client, me } = await visit(t, { stock: 3 });
      const cart = client.actor("Cart", me);
      // As if another tab were faster than this one's request.
      const overtake = (method, count) =>
        page.route(
          `**/${method}`,
          (route) => cart.add({ product: "tea", count }).then(() => route.continue()),
          { times: 1 },
        );
      await press(page, "Add to the cart");
      await shows(page, "#cart", "1 × tea");
      await overtake("order", 1);
      await press(page, "Order");
      await shows(page, "#status", "the cart has changed");
      await shows(page, "#cart", "2 × tea: €9.00");
      assert.deepEqual(provider.ledger, []);
      await overtake("add", 1);
      await press(page, "Add to the cart");
      await shows(page, "#status", "the tea has just sold out");
      await shows(page, "#stock", "Sold out");
      await press(page, "Empty the cart");
      await shows(page, "#stock", "3 left");
    },

    async "an order says truly what has become of the money"(t) {
      const { page, provider, customer } = await visit(t);
      provider.stop();
      await buy(page);
      await shows(page, "#orders li", /Order 1.*Not paid yet/);
      await provider.listen();
      await shows(page, "#orders li", /Order 1.*Paid/);
      provider.refusals.set("/refunds", 403);
      await customer.cancelWorkflow({ id: "1" });
      provider.refusals.set("/charges", 401);
      await buy(page);
      await shows(page, "#orders li", /Order 2.*The fault is ours/);
      provider.refusals.set("/charges", 402);
      await buy(page);
      await shows(page, "#orders li", /Order 3.*Your card was declined/);
      await shows(page, "#orders li", /Order 1.*Your refund is delayed/);
      await shows(page, "#stock", "100 left");
      assert.deepEqual(provider.ledger, ["charged 450"]);
      await picture(page, "shop-failures");
    },

    async "an order that is not shipped is refunded, and an expired cart disappears"(t) {
      const { page, provider, client, me, customer } = await visit(t, {
        flags: ["--shipping-time=100ms", "--hold-time=3s"],
      });
      // On a busy machine, a cart may expire before the next step, which is then tried again.
      await until(async () => {
        await press(page, "Add to the cart");
        await page.locator("#add[aria-disabled=false]").waitFor();
        return (await page.locator("#cart").textContent()).includes("× tea");
      });
      await shows(page, "#cart", "Your cart is empty");
      await shows(page, "#stock", "100 left");

      provider.refusals.set("/refunds", 503);
      let id = 0;
      await until(async () => {
        await client.actor("Cart", me).add({ product: "tea" });
        await customer.order({ id: `late-${++id}` });
        const { workflow } = await customer.describeWorkflow({ id: `late-${id}` });
        return !workflow.detail.includes("the cart is empty");
      });
      await shows(page, "#orders li", "Your refund is on its way");
      provider.refusals.clear();
      await shows(page, "#orders li", "refunded in full");
      assert.deepEqual(provider.ledger, ["charged 450", "refunded 450"]);
    },

    async "many waiting orders and tabs hold nothing up, and a stopped node is named"(t) {
      const { page, provider, cluster, client, me, customer } = await visit(t);
      for (let id = 1; id <= 10; ++id) {
        await client.actor("Cart", me).add({ product: "tea" });
        await customer.order({ id: `${id}` });
        await until(() => provider.ledger.length === id);
      }
      await client.actor("Cart", "stranger").add({ product: "tea" });
      await client.actor("Customer", "stranger").order({ id: "other" });
      const tabs = [];
      while (tabs.length < 6) tabs.push(await page.context().newPage());
      await Promise.all(tabs.map((tab) => tab.goto(page.url())));
      await buy(page);
      await shows(tabs[5], "#orders li:first-child", /Order 11.*Paid/);
      await Promise.all(tabs.map((tab) => tab.close()));
      assert.equal(await page.locator("#orders li").count(), 10);
      await press(page, "Show older orders");
      await shows(page, "#orders li:last-child", "Order 1€");
      assert.equal(await page.locator("#orders li").count(), 11);

      await page.route("**/add", (route) => cluster.end(0).then(() => route.continue()), {
        times: 1,
      });
      await press(page, "Add to the cart");
      await shows(page, "#status", "The shop has not answered");
      await shows(page, "#offline", "The shop cannot be reached");
      assert.ok(await button(page, "Add to the cart").isDisabled());
      await picture(page, "shop-offline");
      cluster.startNode(0);
      await page.locator("#offline").waitFor({ state: "hidden" });
      await shows(page, "#cart", "Your cart is empty"); // The click does not happen later.
    },
  };
  await Promise.all(Object.entries(cases).map(([name, run]) => parent.test(name, run)));
});
