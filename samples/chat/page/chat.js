// The page of the chat. It has no code for the death of a node: the client sees to that.
import { SocketClient } from "./index.js";

const $ = (selector) => document.querySelector(selector);
const nodes = ((await (await fetch("nodes.txt")).text()) || location.origin).split(",");
const wordsOf = (error) => error.value?.why ?? error.message;
const showError = (error) => ($("#error").textContent = wordsOf(error));
const currentRoom = () => location.hash.slice(1) || "lobby";
const postTimeout = 300_000; // A post waits so long for the network. No call may take longer.

let client = connect();

function connect() {
  return new SocketClient(nodes, {
    token: sessionStorage.token, // Without one, the rules allow only to sign in.
    onState(state, error) {
      const at = `${client.user} at ${client.node}`;
      $("#status").textContent = state === "open" && client.user ? at : "";
      $("#offline").hidden = state !== "connecting";
      if (state !== "closed") return;
      if (error && error.status !== 401) return showError(error);
      signOut(); // The user has asked for that, or the token has expired.
    },
  });
}

// Does not reload the page, because the node that has served it may have died since.
function signOut() {
  sessionStorage.clear();
  for (const list of ["#posts", "#waiting", "#users"]) $(list).replaceChildren();
  client = connect();
  showPage("login");
}

// append() takes strings as text, never as HTML, so nobody can post a script.
function element(tag, ...children) {
  const made = document.createElement(tag);
  made.append(...children);
  return made;
}

function onSubmit(form, work) {
  form.onsubmit = (event) => {
    event.preventDefault();
    $("#error").textContent = "";
    work(Object.fromEntries(new FormData(form))).catch(showError);
    form.reset();
  };
}

function showPage(id) {
  for (const page of [$("#login"), $("#chat")]) page.hidden = page.id !== id;
}

function append(list, who, ...content) {
  const log = $("#log");
  const atEnd = log.scrollHeight - log.scrollTop - log.clientHeight < 40;
  const item = list.appendChild(element("li", element("b", who), ...content));
  item.classList.toggle("mine", who === client.user);
  if (atEnd) log.scrollTop = log.scrollHeight;
  return item;
}

function showPost({ who, text }) {
  append($("#posts"), who, element("span", text));
}

// Shows a post at once, and marks it as waiting until it comes back from the room.
async function say(room, text) {
  const note = element("small", "waiting…");
  const item = append($("#waiting"), "", element("span", text), note);
  Object.assign(item.dataset, { room, text });
  $("#log").scrollTop = $("#log").scrollHeight;
  try {
    await client.actor("Room", room).say({ text }, { timeout: postTimeout });
    setTimeout(() => item.remove(), 2_000); // In case the page has missed the room's message.
  } catch (error) {
    const mayHaveRun = error.kind === "disconnected";
    note.textContent = mayHaveRun ? "perhaps not sent" : `not sent: ${wordsOf(error)}`;
    item.className = "failed";
    delete item.dataset.text;
  }
}

function onPosted(room, post) {
  const isIt = ({ dataset }) => dataset.room === room && dataset.text === post.text;
  if (post.who === client.user) [...$("#waiting").children].find(isIt)?.remove();
  showPost(post);
}

function showUsers(users) {
  $("#users").replaceChildren(...[...users].sort().map((user) => element("li", user)));
}

// Shows a room until `left` resolves. Begins again if the page falls too far behind the topic.
async function follow(room, left) {
  // Subscribe first and look second, so that nothing happens unseen in between.
  const events = await client.subscribe("RoomEvents", room);
  left.then(() => events.close());
  const { view } = await client.actor("Room", room).look();
  const users = new Set(view.users);
  const seen = view.posts.at(-1)?.number ?? 0;
  $("#room").textContent = `# ${room}`;
  $("#posts").replaceChildren();
  view.posts.forEach(showPost);
  showUsers(users);
  for await (const { method, params } of events) {
    if (method === "missed") return follow(room, left);
    if (method === "posted" && params.post.number > seen) onPosted(room, params.post);
    if (method === "joined") users.add(params.user);
    if (method === "left") users.delete(params.user);
    if (method !== "posted") showUsers(users);
  }
}

async function visit(room, left) {
  for (const link of document.links) link.classList.toggle("current", link.hash === `#${room}`);
  for (const item of $("#waiting").children) item.hidden = item.dataset.room !== room;
  const presence = await client.join("Room", room);
  left.then(() => presence.leave());
  await follow(room, left);
}

async function chat() {
  showPage("chat");
  const own = client;
  while (own.state !== "closed") {
    const left = new Promise((resolve) => (window.onhashchange = resolve));
    await visit(currentRoom(), left).catch((error) => own === client && showError(error));
    await left;
  }
}

onSubmit($("#login"), async ({ user, password }) => {
  const { token } = await client.actor("Login", user.trim().toLowerCase()).signIn({ password });
  client.setToken((sessionStorage.token = token));
  if ($("#chat").hidden) await chat();
});
onSubmit($("#say"), ({ text }) => say(currentRoom(), text));
onSubmit($("#go"), async ({ room }) => (location.hash = room));
$("#logout").onclick = () => client.close();

if (sessionStorage.token) chat();
else showPage("login");
