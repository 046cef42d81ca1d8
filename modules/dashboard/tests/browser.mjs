// What the tests of the dashboard and of the samples' pages do with Chromium. Pictures go to the
// folder SCREENSHOTS.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";

const { chromium } = createRequire(import.meta.url)("playwright-core");
const { CHROMIUM, SCREENSHOTS } = process.env;

export const SLOWDOWN = Number(process.env.SLOWDOWN ?? 1);
export const PATIENCE_MS = 30_000 * SLOWDOWN;
export const PHONE = {
  viewport: { width: 390, height: 844 },
  isMobile: true,
  deviceScaleFactor: 2,
};

export async function until(holds) {
  const end = Date.now() + PATIENCE_MS;
  while (!(await holds())) {
    assert.ok(Date.now() < end, `waited in vain for ${holds}`);
    await setTimeout(50);
  }
}

export function newDirectory() {
  const directory = mkdtempSync(join(tmpdir(), "troupe-browser-"));
  process.on("exit", () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  return directory;
}

export const button = (within, name) => within.getByRole("button", { name, exact: true });

export async function launch(t, args = [], options = {}) {
  const browser = await chromium.launch({
    executablePath: CHROMIUM,
    args: ["--disable-gpu", "--disable-dev-shm-usage", "--no-proxy-server", ...args],
    ...options,
  });
  t.after(() => browser.close());
  return browser;
}

// Opens a window that ends with the test `t`, and fails it if one of its scripts has thrown.
export async function openWindow(t, browser, options = {}) {
  const defaults = { viewport: { width: 1280, height: 900 }, timezoneId: "Europe/Berlin" };
  const context = await browser.newContext({ ...defaults, ...options });
  context.setDefaultTimeout(PATIENCE_MS);
  const errors = [];
  context.on("weberror", (error) => errors.push(error.error().stack));
  t.after(async () => {
    await context.close();
    assert.deepEqual(errors, []);
  });
  return context.newPage();
}

// Waits until an element has this text. If none gets it, the error says what they have instead.
export async function shows(page, selector, hasText) {
  const wanted = page.locator(selector, { hasText }).first();
  await wanted.waitFor().catch(async (cause) => {
    const texts = await page.locator(selector).allInnerTexts();
    const instead = texts.length > 0 ? texts.join("\n") : await page.locator("body").innerText();
    throw new Error(`${selector} does not show ${hasText}, but:\n${instead}`, { cause });
  });
  return wanted;
}

export const picture = (page, name) =>
  page.screenshot({ path: join(SCREENSHOTS, `${name}.png`), fullPage: true });
