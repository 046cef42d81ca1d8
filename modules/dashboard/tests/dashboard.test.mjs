// The dashboard in a real browser, while real nodes are killed. Writes pictures of the page to the
// folder SCREENSHOTS.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { Client } from "../../clients/javascript/index.js";
import { Cluster } from "../../clients/javascript/test/cluster.js";

const { chromium } = createRequire(import.meta.url)("playwright-core");
const { CHROMIUM, SCREENSHOTS, SLOWDOWN = "1" } = process.env;

const SEEN_WITHIN_MS = 1000 * SLOWDOWN;
const BYTES_MAX = 150_000;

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

async function launch(t) {
  const browser = await chromium.launch({
    executablePath: CHROMIUM,
    args: ["--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"],
  });
  t.after(() => browser.close());
  return browser;
}

const sees = (page, text) => page.locator("h1", { hasText: text }).waitFor();
const picture = (page, name) =>
  page.screenshot({ path: join(SCREENSHOTS, `${name}.png`), fullPage: true });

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
    const page = await browser.newPage({ viewport: { width: 1280, height: 900 }, ...options });
    t.after(() => page.close());
    page.setDefaultTimeout(20_000 * SLOWDOWN);
    page.problems = [];
    page.on("pageerror", (error) => page.problems.push(error.message));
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
      assert.deepEqual(page.problems, []);
      t.diagnostic(`${bytes} bytes in ${page.loaded.length} files`);
    },
  );

  await parent.test("one finds an actor and its state with the keyboard alone", async (t) => {
    await greet(cluster.urls[1], "ann/1");
    const page = await openPage(t);
    await page.keyboard.press("Tab"); // The first element leads to the search.
    await page.keyboard.press("Enter");
    await page.keyboard.type("Greeter/ann/1");
    await page.keyboard.press("Enter");
    const found = page.locator("#found");
    await found.getByText('"times": 1').waitFor();
    assert.match(
      await found.textContent(),
      /Greeter\/ann\/1 runs on n\d, in shard \d+, with followers/,
    );
    await greet(cluster.urls[2], "ann/1");
    await found.getByText('"times": 2').waitFor(); // The page updates the state by itself.

    await page.keyboard.press("Escape");
    await found.waitFor({ state: "detached" });
    await page.locator("h1").click(); // Leaves the search.
    await page.keyboard.press("/");
    await page.keyboard.type("guest1"); // Finds guest1, guest10 and guest11.
    await page.locator("#matches button").nth(2).waitFor();
    await page.keyboard.press("Enter"); // Goes to the first one.
    await page.keyboard.press("Tab");
    await page.keyboard.press("Enter");
    await found.getByText("Greeter/guest10 runs on").waitFor();
    await page.keyboard.press("/");
    await page.keyboard.type("x");
    await page.locator("#matches", { hasText: "No actor fits" }).waitFor();
    await page.locator("#actor").fill("Greeter/a where times = 2");
    await page.locator("#matches", { hasText: /^\s*Greeter\/ann\/1\s*$/ }).waitFor();
    await page.locator(".top li", { hasText: /Greeter\/.*: 24 B/ }).first().waitFor();
    await page.locator("#actor").fill("Greeter where time = 2");
    await page.locator("#problem", { hasText: "one of the fields times" }).waitFor();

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

  await parent.test("the page fits a phone, in dark colours", async (t) => {
    const page = await openPage(t, {
      viewport: { width: 390, height: 844 },
      colorScheme: "dark",
      isMobile: true,
      deviceScaleFactor: 2,
    });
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
      const own = await timeOfKill(readFrom);
      t.diagnostic(`seen after ${other} ms; the death of the node that it reads from: ${own} ms`);
      assert.ok(Math.max(other, own) < SEEN_WITHIN_MS, `seen after ${other} and ${own} ms`);

      const silent = (await readFrom()) === 1 ? 2 : 1;
      await timeUntilSeen(page, () => cluster.kill(silent, "SIGSTOP"), `n${silent} `);
      cluster.kill(silent, "SIGCONT");
      await sees(page, "All is well");
      assert.deepEqual(page.problems, []);
    },
  );
});

test("workflows are listed by state, and shown as timelines", { timeout: 120_000 * SLOWDOWN }, async (t) => {
  const cluster = await Cluster.start(t, "troupe-trips", { nodes: 1 });
  const trip = (key) => new Client(cluster.urls).actor("Trip", key);
  await trip("josé/1").book({ id: "long", nights: 250 });
  await trip("kim").book({ id: "wrong" });
  for (let i = 10; i < 22; ++i) await trip(`many${i}`).book({ id: "1" });

  const page = await (await launch(t)).newPage({ viewport: { width: 1280, height: 900 } });
  page.setDefaultTimeout(20_000 * SLOWDOWN);
  const problems = [];
  page.on("pageerror", (error) => problems.push(error.message));
  await page.goto(cluster.urls[0]);
  const press = (name) => page.locator(".workflows").getByRole("button", { name }).first().click();
  const shows = (where, hasText) => page.locator(where, { hasText }).first().waitFor();

  await press(/^running$/);
  await press(/^Next page$/);
  await press(/many21 1/);
  await shows(".steps .done", "reserve");
  await shows(".steps .open", /decide.*until/s);
  await trip("many21").cancelWorkflow({ id: "1" }); // The page updates the timeline by itself.
  await shows("#workflow .flow-state", /^\s*cancelled/);
  await shows(".steps li", "cancellation");
  await shows(".steps .done", /release.*compensation/s);
  await picture(page, "workflows");

  await press(/^running$/);
  await press(/long/);
  await shows(".steps .open", "decide"); // A long history begins at its end.
  assert.equal(await page.locator(".steps li").count(), 100);
  await press(/^15\d earlier steps$/);
  await press(/^5\d earlier steps$/);
  await shows(".steps .done", "reserve");

  await press(/^stuck$/);
  await press(/kim wrong/);
  assert.equal(await page.locator("#workflows li").count(), 1);
  await shows("#workflow", /stuck.*within a step/s);
  await press(/^failed$/);
  await shows("#workflows", "No workflow fits");
  assert.deepEqual(problems, []);
});
