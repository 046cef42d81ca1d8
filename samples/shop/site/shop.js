// The page of the shop. It remembers only who the customer is, and asks the actors for all else.
// So a reload or a second tab shows the same cart and the same orders.
import { call, Problem, randomId } from "./call.js";

/** @typedef {{lines: {count: number, cents: number}[], version: number}} Cart */
/** @typedef {{id: string, cents: number, placedAt: string, stage: keyof typeof STAGES}} Order */

// A request that waited for news would keep one of the six connections that a browser has for all
// tabs of a site. So the page asks again and again.
const REFRESH_MS = 2000;
const STAGES = {
  paying: "Not paid yet. We are waiting for the payment provider.",
  paid: "Paid, and waits to be shipped.",
  shipped: "Shipped.",
  declined: "Your card was declined. You have not been charged.",
  failed: "We could not complete this order. The fault is ours, and you pay nothing.",
  refunding: "Not shipped. Your refund is on its way.",
  refunded: "Not shipped, and refunded in full.",
  owed: "Not shipped. Your refund is delayed, and our staff has been told.",
};

const me = (localStorage.me ??= randomId());
const $ = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));
const euros = new Intl.NumberFormat("en", { style: "currency", currency: "EUR" });
const money = (/** @type {number} */ cents) => euros.format(cents / 100);
const total = (/** @type {Cart} */ { lines }) => lines.reduce((sum, line) => sum + line.cents, 0);

/** @type {Cart} */
let cart = { lines: [], version: 0 };
let tea = { cents: 0, stock: 0 };
/** @type {Order[]} */
let orders = [];
let pagesWanted = 1;
let refreshes = 0;
let isBusy = false;

/** @param {string} tag @param {...(string | Node)} children Strings stay text. */
function element(tag, ...children) {
  const made = document.createElement(tag);
  made.append(...children);
  return made;
}

/** @param {Order} order */
function itemOf({ id, cents, placedAt, stage }) {
  const time = new Date(placedAt).toLocaleString([], { dateStyle: "medium", timeStyle: "short" });
  const item = element("li", element("b", `Order ${id}`), element("b", money(cents)));
  item.append(element("p", STAGES[stage]), element("small", time));
  item.className = stage;
  return item;
}

// A disabled button would lose the keyboard's focus, so a busy one only looks disabled.
function showButtons() {
  const hasLines = cart.lines.length > 0;
  for (const [id, isOfUse] of Object.entries({
    add: tea.stock > 0,
    order: hasLines,
    clear: hasLines,
    older: true,
  })) {
    $(id).toggleAttribute("disabled", !isOfUse || !$("offline").hidden);
    $(id).setAttribute("aria-disabled", String(isBusy));
  }
}

/** @param {Order[]} newest */
function show(newest) {
  const count = cart.lines.reduce((sum, line) => sum + line.count, 0);
  $("stock").textContent =
    tea.stock > 0 ? `${money(tea.cents)} a pack, ${tea.stock} left` : "Sold out";
  $("cart").textContent =
    count > 0 ? `${count} × tea: ${money(total(cart))}` : "Your cart is empty.";
  if (newest.length === 0) $("orders").replaceChildren(element("li", "None yet."));
  else if (JSON.stringify(newest) !== JSON.stringify(orders))
    $("orders").replaceChildren(...newest.map(itemOf));
  orders = newest;
}

async function loadOrders() {
  /** @type {Order[]} */
  const all = [];
  for (let pages = 1, after = ""; ; ++pages) {
    const page = await call(`OrderList/${me}`, "page", { after });
    all.push(...page.orders);
    after = page.next;
    if (!after || pages >= pagesWanted) return { all, hasOlder: Boolean(after) };
  }
}

async function refresh() {
  const number = ++refreshes;
  const asked = Promise.all([
    call("Product/tea", "look"),
    call(`Cart/${me}`, "look"),
    loadOrders(),
  ]);
  const answers = await asked.catch(() => null);
  if (number !== refreshes) return; // An older answer must not replace a newer one.
  $("offline").hidden = answers !== null;
  if (answers) {
    [tea, cart] = answers;
    show(answers[2].all);
    $("older").hidden = !answers[2].hasOlder;
  }
  showButtons();
}

/** @param {unknown} problem */
function explain(problem) {
  if (!(problem instanceof Problem))
    return "The shop has not answered. Before you try again, look at your cart and your orders.";
  if (problem.error === "SoldOut") return "Sorry, the tea has just sold out.";
  if (problem.error === "Refused") return `Sorry, ${problem.value.reason}.`;
  if (problem.status === 429) return "That was too fast. Please wait a moment.";
  return "Sorry, something has gone wrong on our side.";
}

/** Ignores all clicks while one is being served. @param {string} id @param {() => Promise<unknown>} work */
function onClick(id, work) {
  $(id).onclick = async () => {
    if (isBusy) return;
    isBusy = true;
    showButtons();
    $("status").textContent = "";
    const slow = setTimeout(() => ($("status").textContent = "Waiting for the shop…"), 700);
    const outcome = await work().then(() => "", explain);
    clearTimeout(slow);
    $("status").textContent = outcome;
    await refresh();
    isBusy = false;
    showButtons();
  };
}

async function order() {
  // One cart has one id, so a second click or a second tab cannot order it again.
  const id = String(cart.version);
  await call(`Customer/${me}`, "order", { id, cents: total(cart) });
  // The order is soon in the list, unless it was refused because the cart had changed.
  do {
    await refresh();
    if (orders.some((each) => each.id === id)) return;
    await call(`Customer/${me}`, "orderResult", { id }, 300).catch((problem) => {
      if (problem instanceof Problem) throw problem;
    });
  } while ($("offline").hidden);
}

$("me").textContent = me;
onClick("add", () => call(`Cart/${me}`, "add", { product: "tea" }));
onClick("clear", () => call(`Cart/${me}`, "clear"));
onClick("order", order);
onClick("older", async () => ++pagesWanted);
document.onvisibilitychange = () => document.hidden || refresh();
for (;;) {
  if (!document.hidden && !isBusy) await refresh();
  await new Promise((resolve) => setTimeout(resolve, REFRESH_MS));
}
