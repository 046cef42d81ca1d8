const me = (localStorage.me ??= crypto.randomUUID());
const $ = (id) => document.getElementById(id);

// Retries until the call has an outcome. All attempts have one idempotency key, so they count once.
async function call(actor, method, params = {}) {
  const headers = { "Content-Type": "application/json", "Idempotency-Key": crypto.randomUUID() };
  const request = { method: "POST", headers, body: JSON.stringify(params) };
  for (;;) {
    const answer = await fetch(`/actors/${actor}/${method}`, request).catch(() => null);
    if (answer?.ok) return answer.json();
    if (answer && answer.status < 500 && answer.status !== 429) throw await answer.json();
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
}

async function show(text) {
  const { cents, stock } = await call("Product/tea", "look");
  $("stock").textContent = `Tea costs ${cents} cents, and ${stock} are left.`;
  $("status").textContent = text;
}
const explain = (problem) => show(problem.value?.reason ?? problem.error ?? problem.detail);

async function add() {
  const { lines } = await call(`Cart/${me}`, "add", { product: "tea" });
  await show(`${lines.length} in the cart.`);
}

async function order() {
  const id = String(Date.now());
  await call(`Customer/${me}`, "order", { id });
  await show(`Order ${id} of Customer/${me} waits to be shipped.`);
  const { cents } = await call(`Customer/${me}`, "orderResult", { id });
  await show(`Shipped. You have paid ${cents} cents.`);
}

$("add").onclick = () => add().catch(explain);
$("order").onclick = () => order().catch(explain);
show("Welcome.").catch(explain);
