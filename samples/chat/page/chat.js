// The page of the chat. It has no code for the death of a node: the client sees to that.
import { SocketClient } from "./index.js";

const $ = (selector) => document.querySelector(selector);
const nodes = ((await (await fetch("nodes.txt")).text()) || location.origin).split(",");
const showError = (error) => ($("#error").textContent = error.value?.why ?? error.message);
const currentRoom = () => location.hash.slice(1) || "lobby";
let client;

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

function showPost({ who, text }) {
  const list = $("#posts");
  const atEnd = list.scrollHeight - list.scrollTop - list.clientHeight < 40;
  const item = list.appendChild(element("li", element("b", who), element("span", text)));
  item.classList.toggle("mine", who === client.user);
  if (atEnd) list.scrollTop = list.scrollHeight;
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
    if (method === "posted" && params.post.number > seen) showPost(params.post);
    if (method === "joined") users.add(params.user);
    if (method === "left") users.delete(params.user);
    if (method !== "posted") showUsers(users);
  }
}

async function visit(room, left) {
  for (const link of document.links) link.classList.toggle("current", link.hash === `#${room}`);
  const presence = await client.join("Room", room);
  left.then(() => presence.leave());
  await follow(room, left);
}

async function chat(token) {
  showPage("chat");
  client = new SocketClient(nodes, {
    token,
    onState(state) {
      $("#status").textContent = state === "open" ? `${client.user} at ${client.node}` : state;
      if (state !== "closed") return;
      sessionStorage.clear(); // The user has signed out, or the token has expired.
      showPage("login");
    },
  });
  while (client.state !== "closed") {
    const left = new Promise((resolve) => (window.onhashchange = resolve));
    await visit(currentRoom(), left).catch(showError);
    await left;
  }
}

onSubmit($("#login"), async ({ user, password }) => {
  const anonymous = new SocketClient(nodes);
  const login = anonymous.actor("Login", user.trim().toLowerCase());
  const { token } = await login.signIn({ password }).finally(() => anonymous.close());
  if ($("#chat").hidden) await chat((sessionStorage.token = token));
});
onSubmit($("#say"), ({ text }) => client.actor("Room", currentRoom()).say({ text }));
onSubmit($("#go"), async ({ room }) => (location.hash = room));
$("#logout").onclick = () => client.close();

if (sessionStorage.token) chat(sessionStorage.token);
else showPage("login");
