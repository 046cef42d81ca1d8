// The overview of the dashboard in a real browser, while real nodes are killed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { Cluster } from "../../clients/javascript/test/cluster.js";
import { launch, openWindow, PHONE, picture, shows, SLOWDOWN } from "./browser.mjs";

const SEEN_WITHIN_MS = 1000 * SLOWDOWN;
const BYTES_MAX = 200_000;

const greet = (url, key) =>
  fetch(`${url}/actors/Greeter/${encodeURIComponent(key)}/greet`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: '{"name":"ann"}',
  });

// Keeps calling actors through all nodes until the test ends.
function callActors(t, urls) {
  let ended = false;
  t.after(() => (ended = true));
  const call = async (url, key) => {
    while (!ended) {
      await greet(url, key)
        .then((answer) => answer.text())
        .catch(() => setTimeout(50));
      await setTimeout(10);
    }
  };
  for (let i = 0; i < 12; ++i) call(urls[i % urls.length], `guest${i}`);
}

const sees = (page, text) => shows(page, "h1", text);

// Runs `action`, and returns how many milliseconds later the headline has changed to `text`.
async function timeUntilSeen(page, action, text) {
  // The page itself takes the time, because requests of this program to the browser take a while.
  const seen = page.evaluate(
    (wanted) =>
      new Promise((done) => {
        const look = () => {
          if (new RegExp(wanted).test(document.querySelector("h1").textContent)) done(Date.now());
          else requestAnimationFrame(look);
        };
        look();
      }),
    text,
  );
  const start = Date.now();
  action();
  return (await seen) - start;
}

test("the dashboard", { timeout: 180_000 * SLOWDOWN }, async (parent) => {
  const cluster = await Cluster.start(parent, "troupe-hello");
  callActors(parent, cluster.urls);
  const browser = await launch(parent);

  async function openPage(t, options = {}) {
    const page = await openWindow(t, browser, options);
    page.loaded = [];
    page.on("response", (response) => page.loaded.push(response));
    await page.goto(cluster.urls[0]);
    await sees(page, "All is well");
    return page;
  }

  await parent.test(
    "the page is small, comes from the node alone, and has no errors",
    async (t) => {
      const page = await openPage(t);
      let bytes = 0;
      for (const response of page.loaded) {
        assert.equal(response.status(), 200, response.url());
        if (response.url().endsWith("/cluster/events")) continue;
        assert.ok(response.url().startsWith(cluster.urls[0]), response.url());
        bytes += (await response.body()).length;
      }
      assert.ok(bytes > 10_000 && bytes < BYTES_MAX, `${bytes} bytes`);
      t.diagnostic(`${bytes} bytes in ${page.loaded.length} files`);
    },
  );

  await parent.test("one finds an actor and its state with the keyboard alone", async (t) => {
    await greet(cluster.urls[1], "ann/1");
    const page = await openPage(t);
    const find = async (text) => {
      await page.keyboard.press("/");
      await page.keyboard.type(text);
      await page.keyboard.press("Enter");
    };
    await page.keyboard.press("Tab"); // The first element leads to the search.
    await page.keyboard.press("Enter");
    await page.keyboard.type("Greeter/ann/1");
    await page.keyboard.press("Enter");
    await shows(
      page,
      "#actor",
      /Greeter\/ann\/1\s*Runs on n\d, in shard \d+, with followers.*"times": 1/s,
    );
    await greet(cluster.urls[2], "ann/1");
    await shows(page, "#state", '"times": 2'); // The page updates the state by itself.

    await find("guest1"); // Finds guest1, guest10 and guest11.
    await page.locator("#matches a").nth(2).waitFor();
    for (const key of ["Tab", "Tab", "Enter"]) await page.keyboard.press(key);
    await shows(page, "#actor .title:focus", "Greeter/guest10");
    await find("x");
    await shows(page, "#matches", "No actor fits");
    await find("Greeter/a where times = 2");
    await shows(page, "#matches ul", /^\s*Greeter\/ann\/1\s*$/);

    // The busiest actors change all the time, but not under the focus.
    await page.getByRole("link", { name: "Overview" }).press("Enter");
    await shows(page, ".top li", "turns/s");
    await page.locator(".top a").first().focus();
    const rows = await page.locator(".top").innerText();
    for (let i = 0; i < 100; ++i) await greet(cluster.urls[0], "busy");
    await setTimeout(1500);
    assert.equal(await page.locator(".top").innerText(), rows);
    await page.locator("h1").focus();
    await page.waitForFunction((old) => document.querySelector(".top").innerText !== old, rows);

    // Presses the Tab key 12 times. The page must show each time which element has the focus.
    for (let i = 0; i < 12; ++i) {
      await page.keyboard.press("Tab");
      const outline = await page.evaluate(() => {
        const { activeElement } = document;
        return activeElement === document.body || getComputedStyle(activeElement).outlineStyle;
      });
      assert.notEqual(outline, "none");
    }
  });

  await parent.test("seven tabs work at once, also after the first is closed", async (t) => {
    const first = await openPage(t);
    const tabs = [];
    while (tabs.length < 6) {
      tabs.push(await first.context().newPage());
      await tabs.at(-1).goto(`${cluster.urls[0]}/#Greeter/tabs`);
    }
    await first.close();
    await greet(cluster.urls[0], "tabs");
    for (const tab of tabs) {
      await shows(tab, "#state", '"times": 1');
      await sees(tab, "All is well");
    }
  });

  await parent.test("the page works in a browser without shared workers", async (t) => {
    const page = await openWindow(t, browser);
    await page.addInitScript(() => delete window.SharedWorker);
    await page.goto(cluster.urls[0]);
    await sees(page, "All is well");
  });

  await parent.test("the page fits a phone, in dark colours", async (t) => {
    const page = await openPage(t, { ...PHONE, colorScheme: "dark" });
    await setTimeout(2000);
    await picture(page, "phone-dark");
    const [width, ground] = await page.evaluate(() => [
      document.documentElement.scrollWidth,
      getComputedStyle(document.body).backgroundColor,
    ]);
    assert.equal(width, 390);
    assert.equal(ground, "rgb(18, 21, 24)");
    await page.setViewportSize({ width: 1280, height: 900 });
    await setTimeout(500);
    await picture(page, "dark");
  });

  await parent.test(
    "a kill is seen within a second, also if the page comes from the killed node",
    async (t) => {
      const page = await openPage(t);
      await setTimeout(5000); // Gives the charts something to show.
      await picture(page, "light");

      // Kills the node that `choose` returns. Other programs may keep the machine busy, so the page
      // may need up to three kills to be quick enough.
      const timeOfKill = async (choose, whileDown = () => {}) => {
        for (let attempt = 1; ; ++attempt) {
          const node = await choose();
          const kill = () => cluster.kill(node);
          const ms = await timeUntilSeen(page, kill, `n${node} (is down|does not answer)`);
          await sees(page, `n${node} is down; all actors are served`);
          await whileDown();
          cluster.startNode(node);
          await sees(page, "All is well");
          if (ms < SEEN_WITHIN_MS || attempt === 3) return ms;
        }
      };
      const readFrom = async () => +(await page.locator(".live").textContent()).match(/\d+$/)[0];

      const other = await timeOfKill(
        async () => ((await readFrom()) + 1) % 3,
        async () => {
          await page.locator("li.bad", { hasText: "did not answer and was marked down" }).waitFor();
          assert.equal(await page.locator("[data-grade=bad]").count(), 1);
          await picture(page, "kill");
        },
      );
      const own = await timeOfKill(readFrom, async () => {
        // The views read from the other node, too.
        await page.evaluate(() => (location.hash = "Greeter/guest1"));
        await shows(page, "#actor", /"times": \d+.*Dead letters\s*None/s);
        await page.goBack();
      });
      t.diagnostic(`seen after ${other} ms; the death of the node that it reads from: ${own} ms`);
      assert.ok(Math.max(other, own) < SEEN_WITHIN_MS, `seen after ${other} and ${own} ms`);

      const silent = (await readFrom()) === 1 ? 2 : 1;
      await timeUntilSeen(page, () => cluster.kill(silent, "SIGSTOP"), `n${silent} `);
      cluster.kill(silent, "SIGCONT");
      await sees(page, "All is well");
    },
  );
});
