// What a user does and sees on the page of the chat.
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { button, PATIENCE_MS } from "../../modules/dashboard/tests/browser.mjs";

export const texts = (page, selector) => page.locator(selector).allTextContents();

// Waits until the elements have exactly these texts.
export async function showsAll(page, selector, expected, limit = PATIENCE_MS) {
  const end = Date.now() + limit;
  while (`${await texts(page, selector)}` !== `${expected}` && Date.now() < end)
    await setTimeout(50);
  assert.deepEqual(await texts(page, selector), expected);
}

export async function fillIn(page, name, password = `secret of ${name}`) {
  await page.getByLabel("Name").fill(name);
  await page.getByLabel("Password").fill(password);
  await button(page, "Sign in").click();
}

export async function say(page, text) {
  await page.getByLabel("Message").fill(text);
  await page.getByLabel("Message").press("Enter");
}
