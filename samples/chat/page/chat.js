// The page of the chat. It has no code for the death of a node: the client sees to that.
import { SocketClient } from "./index.js";
import { Outbox } from "./outbox.js";

/** @typedef {import("./outbox.js").Post} WaitingPost */
/** @typedef {{number: number, id: string, who: string, text: string}} Post */

const ROOM_NAME = /^[\p{L}\p{M}\p{N}_][\p{L}\p{M}\p{N}_ -]{0,29}$/u;
const SIGN_IN_MS = 15_000; // Somebody waits in front of the form.
const RETRY_MS = 2_000;

/** @type {(selector: string) => any} */
const $ = (selector) => document.querySelector(selector);
const pause = () => new Promise((resolve) => setTimeout(resolve, RETRY_MS));
const showError = (text = "") => ($("#error").textContent = text);
/** @param {any} error */
const mayPass = (error) => error.kind === "disconnected" || error.kind === "overloaded";
/** @param {any} error @returns {string} */
const wordsOf = (error) =>
  error.value?.why ?? (mayPass(error) ? "The chat cannot be reached. Try again." : error.message);

const listed = await fetch("nodes.txt").then(
  (got) => (got.ok ? got.text() : ""),
  () => "",
);
const nodes = (listed || location.origin).split(",");
const outbox = new Outbox();
let client = connect();
let room = "";
let visit = new AbortController(); // Ends when the user leaves the room.
let followsEnd = true; // False while the user reads older posts.
/** @type {SocketClient | undefined} */
let sender; // The client with which sendAll() is at work.

// ---- The session

function connect() {
  const own = new SocketClient(nodes, {
    token: sessionStorage.token, // Without one, the rules allow only to sign in.
    timeout: Infinity, // Rooms and posts wait for as long as an outage lasts.
    onState(state, error) {
      if (own !== client) return;
      $("#status").textContent = state === "open" && own.user ? `${own.user} at ${own.node}` : "";
      $("#offline").hidden = state !== "connecting";
      if (state !== "closed") return;
      if (sessionStorage.token) endSession();
      if (error?.status !== 401) return showError(wordsOf(error));
      // The token has expired, or another tab has signed out.
      const kept =
        outbox.posts.length > 0 || outbox.draft ? ", and what you have written is kept" : "";
      showError(`Your session has ended. Sign in again as ${outbox.user}${kept}.`);
    },
  });
  return own;
}

// Does not reload the page, because the node that has served it may have died since.
function endSession() {
  sessionStorage.removeItem("token");
  beginAgain();
}

// Forgets what the page shows, and goes on with the session that the tab has now.
function beginAgain() {
  visit.abort();
  client.close();
  client = connect();
  for (const part of ["#posts", "#waiting", "#users"]) $(part).replaceChildren();
  $("#say").reset();
  showSession();
}

function showSession() {
  if (!sessionStorage.token) showLogin();
  else if (outbox.user) showChat();
  else endSession(); // The tab does not know whose token it has.
}

// Makes the token worthless, also for other tabs. A reload goes on with that.
/** @param {string} user @param {string} token */
async function revoke(user, token) {
  sessionStorage.revoking = JSON.stringify([user, token]);
  $("#leaving").hidden = false;
  const own = new SocketClient(nodes, { token, timeout: Infinity });
  for (;;) {
    const error = await own
      .actor("Login", user)
      .signOut()
      .then(
        () => null,
        (error) => error,
      );
    // The node may close the socket for the revoked token before it answers.
    if (!error || (error.cause ?? error).status === 401) break;
    if (!mayPass(error) || own.state === "closed") {
      showError("The chat could not end your session. Other tabs may still be signed in.");
      break;
    }
    await pause();
  }
  own.close();
  sessionStorage.removeItem("revoking");
  $("#leaving").hidden = true;
}

function showLogin() {
  $("#chat").hidden = true;
  $("#login").hidden = false;
  $("#login").user.value = outbox.user;
}

function showChat() {
  $("#login").hidden = true;
  $("#chat").hidden = false;
  $("#say").text.value = outbox.draft;
  enterRoom();
  sendAll();
}

// ---- Posts

// append() takes strings as text, never as HTML, so nobody can post a script.
/** @param {string} tag @param {...(string | Node)} children */
function element(tag, ...children) {
  const made = document.createElement(tag);
  made.append(...children);
  return made;
}

/** @param {Post} post */
function showPost({ id, who, text }) {
  const item = $("#posts").appendChild(element("li", element("b", who), element("span", text)));
  item.classList.toggle("mine", who === outbox.user);
  if (who !== outbox.user) return;
  outbox.remove(id);
  showWaiting();
}

/** @param {WaitingPost} post */
function itemOf(post) {
  const where = post.room === room ? "" : ` (# ${post.room})`;
  const note = post.refusal ? `Not sent${where}: ${post.refusal}` : `waiting…${where}`;
  const item = element("li", element("span", post.text), element("small", note));
  if (!post.refusal) return item;
  const [again, discard] = [element("button", "Send again"), element("button", "Discard")];
  again.onclick = () => {
    delete post.refusal;
    outbox.save();
    sendAll();
  };
  discard.onclick = () => {
    outbox.remove(post.id);
    showWaiting();
  };
  item.append(again, " ", discard);
  item.className = "failed";
  return item;
}

function showWaiting() {
  $("#waiting").replaceChildren(...outbox.posts.map(itemOf));
}

// Sends one post at a time, which keeps their order. If the outcome of a call is unknown, the post is
// sent again, and the room knows it by its id.
async function sendAll() {
  showWaiting();
  if (sender === client) return;
  const own = (sender = client);
  for (let post; (post = outbox.posts.find(({ refusal }) => !refusal)); showWaiting()) {
    const { id, text } = post;
    const error = await own
      .actor("Room", post.room)
      .say({ text, id })
      .then(
        () => null,
        (error) => error,
      );
    if (own.state === "closed") return;
    if (!error) outbox.remove(id);
    else if (!mayPass(error)) post.refusal = wordsOf(error);
    else await pause();
    if (own !== client) return;
    outbox.save();
  }
  sender = undefined;
}

// ---- Rooms

/** @param {Set<string>} users */
function showUsers(users) {
  $("#users").replaceChildren(...[...users].sort().map((user) => element("li", user)));
}

// Shows a room until `signal` aborts, or the page has fallen too far behind the topic.
/** @param {string} name @param {AbortSignal} signal */
async function follow(name, signal) {
  // Subscribe first and look second, so that nothing happens unseen in between.
  const events = await client.subscribe("RoomEvents", name, { signal });
  try {
    await client.join("Room", name, { signal });
    const { view } = await client.actor("Room", name).look({}, { signal });
    signal.throwIfAborted();
    const users = new Set(view.users);
    const seen = view.posts.at(-1)?.number ?? 0;
    $("#about").textContent = "A room keeps only its last 100 posts.";
    $("#posts").replaceChildren();
    view.posts.forEach(showPost);
    showUsers(users);
    for await (const { method, params } of /** @type {AsyncIterable<any>} */ (events)) {
      if (method === "missed" || signal.aborted) return;
      if (method === "posted" && params.post.number > seen) showPost(params.post);
      if (method === "joined") users.add(params.user);
      if (method === "left") users.delete(params.user);
      if (method !== "posted") showUsers(users);
    }
  } finally {
    events.close();
  }
}

function roomInAddress() {
  try {
    const name = decodeURIComponent(location.hash.slice(1)).normalize() || "lobby";
    if (ROOM_NAME.test(name)) return name;
  } catch {
    // A stray % makes no name either.
  }
  showError("The name of a room has up to 30 letters, digits, blanks and dashes.");
  history.replaceState(null, "", `#${room || "lobby"}`);
  return room || "lobby";
}

// The header and the target of new posts change together, whether or not a node answers.
async function enterRoom() {
  visit.abort();
  const { signal } = (visit = new AbortController());
  room = roomInAddress();
  followsEnd = true;
  for (const link of document.links) link.classList.toggle("current", link.hash === `#${room}`);
  $("#room").textContent = `# ${room}`;
  $("#about").textContent = "Opening the room…";
  for (const list of ["#posts", "#users"]) $(list).replaceChildren();
  showWaiting();
  while (!signal.aborted && client.state !== "closed") {
    await follow(room, signal).catch((error) => {
      if (!signal.aborted && !mayPass(error)) $("#about").textContent = wordsOf(error);
      return pause();
    });
  }
}

// ---- What the user does

/** @param {string} selector @param {(form: any) => unknown} work */
function onSubmit(selector, work) {
  $(selector).onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    showError();
    work(event.target);
  };
}

onSubmit("#login", async (form) => {
  const user = form.user.value.trim().toLowerCase();
  const button = form.querySelector("button");
  button.disabled = true;
  try {
    const params = { password: form.password.value };
    const { token } = await client.actor("Login", user).signIn(params, { timeout: SIGN_IN_MS });
    client.setToken((sessionStorage.token = token));
    outbox.giveTo(user);
    showChat();
  } catch (error) {
    showError(wordsOf(error));
    form.password.focus();
  }
  form.password.value = "";
  button.disabled = false;
});

onSubmit("#say", (form) => {
  const text = form.text.value.trim();
  form.text.value = outbox.draft = "";
  if (!text) return outbox.save();
  outbox.add(room, text);
  followsEnd = true;
  sendAll();
});

$("#say").text.oninput = () => {
  outbox.draft = $("#say").text.value;
  outbox.save();
};

onSubmit("#go", (form) => {
  location.hash = encodeURIComponent(form.room.value.trim().replace(/^#\s*/, ""));
  form.reset();
});

window.onhashchange = () => {
  showError();
  if (sessionStorage.token) enterRoom();
};

$("#logout").onclick = () => {
  if (outbox.posts.length > 0 && !confirm("Sign out, and discard the posts that are not sent yet?"))
    return;
  showError();
  revoke(outbox.user, sessionStorage.token);
  outbox.giveTo("");
  endSession();
};

// The newest post stays in view when posts come, and when a phone's keyboard shrinks the page.
const log = $("#log");
let scrolledTo = 0;
log.onscroll = () => {
  if (log.scrollHeight - log.scrollTop - log.clientHeight < 40) followsEnd = true;
  else if (log.scrollTop < scrolledTo) followsEnd = false;
  scrolledTo = log.scrollTop;
};
const resizes = new ResizeObserver(() => {
  if (!followsEnd) return;
  log.scrollTop = log.scrollHeight;
  scrolledTo = log.scrollTop;
});
for (const part of [log, $("#posts"), $("#waiting")]) resizes.observe(part);

if (sessionStorage.revoking)
  revoke(.../** @type {[string, string]} */ (JSON.parse(sessionStorage.revoking)));
showSession();

// Back can wake this page as it was left, although a later page of the tab has signed out.
window.onpageshow = ({ persisted }) => {
  if (!persisted) return;
  outbox.load();
  beginAgain();
};
