// The configurations in deploy/proxies, which the guide shows, with a real nginx, a real Vite and a
// real browser. Only their addresses and paths are replaced. `./dev proxies` runs this test.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { dirname } from "node:path";
import test from "node:test";
import { fileURLToPath } from "node:url";
import { Cluster, freePort } from "../../clients/javascript/test/cluster.js";
import { until } from "./sockets/plaza.mjs";

const require = createRequire(import.meta.url);
const root = fileURLToPath(new URL("../../..", import.meta.url));

function configuration(name, replacements) {
  let text = readFileSync(`${root}/deploy/proxies/${name}`, "utf8");
  for (const [from, to] of Object.entries(replacements)) {
    assert.ok(text.includes(from), `${name} lacks ${from}`);
    text = text.replaceAll(from, to);
  }
  return text;
}

// Starts a server for the test `t`, and waits until it listens.
async function serve(t, port, program, ...args) {
  const server = spawn(program, args, { stdio: "ignore" });
  t.after(() => server.kill());
  const listens = (done) => {
    const socket = connect(port, "127.0.0.1", () => done(socket.destroy()));
    socket.on("error", () => done(false));
  };
  await until(() => new Promise(listens));
}

test("proxies", { timeout: 300_000 }, async (parent) => {
  const folder = mkdtempSync(`${tmpdir()}/proxies-`);
  parent.after(() => rmSync(folder, { recursive: true }));
  const site = `${folder}/site`;
  const isClient = (path) => !/\/(test|node_modules)$/.test(path);
  cpSync(`${root}/modules/clients/javascript`, `${site}/client`, { recursive: true, filter: isClient });
  writeFileSync(`${site}/index.html`, "<!doctype html><title>shop</title>");
  writeFileSync(`${folder}/rules`, `anonymous = ["Stall.add/*", "read Crier/*", "publish Crier.said/*"]`);
  const certify =
    "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop.example " +
    "-keyout key.pem -out fullchain.pem";
  execFileSync("openssl", certify.split(" "), { cwd: folder, stdio: "ignore" });

  const hosts = [];
  while (hosts.length < 3) hosts.push(`127.0.0.1:${await freePort()}`);
  const cluster = await Cluster.start(parent, "troupe-plaza", {
    settings: (index) => [
      `--public-listen=${hosts[index]}`,
      `--public-rules=${folder}/rules`,
      `--public-pages=${site}`,
      "--public-proxies=127.0.0.9", // From there nginx connects.
    ],
  });
  for (const host of hosts) await until(async () => (await fetch(`http://${host}/ready`)).ok);

  const browser = await require("playwright-core").chromium.launch({
    executablePath: process.env.CHROMIUM,
    args: ["--no-sandbox", "--no-proxy-server", "--host-resolver-rules=MAP *.example 127.0.0.1"],
  });
  parent.after(() => browser.close());
  async function open(t, url) {
    const page = await browser.newPage({ ignoreHTTPSErrors: true });
    t.after(() => page.close());
    await page.goto(url);
    return page;
  }

  // Calls by HTTP and on a socket, and reads a topic in both ways, all at the page's own site.
  let pages = 0;
  async function usesItsOwnSite(page) {
    const seen = await page.evaluate(async (key) => {
      const { SocketClient } = await import("/client/index.js");
      const post = async (path, body) => {
        const headers = { "Content-Type": "application/json" };
        return (await fetch(path, { method: "POST", headers, body: JSON.stringify(body) })).json();
      };
      const client = new SocketClient([location.origin.replace("http", "ws")]);
      window.add = () => client.actor("Stall", key).add({ by: 1 });
      const byHttp = await post(`/actors/Stall/${key}/add`, { by: 1 });
      const bySocket = await add();
      const events = new EventSource(`/topics/Crier/${key}?last_event_id=0-0`);
      const event = new Promise((done) => events.addEventListener("said", done));
      await new Promise((done) => (events.onopen = done));
      await post(`/topics/Crier/${key}/said`, { text: "hi" });
      return [byHttp.value, bySocket.value, (await event).data];
    }, `page${++pages}`);
    assert.deepEqual(seen, [1, 2, '{"text":"hi"}']);
  }

  async function throughNginx(t, variant = {}) {
    const port = await freePort();
    const server = configuration("nginx.conf", {
      "10.0.0.1:8000": hosts[0],
      "10.0.0.2:8000": hosts[1],
      "10.0.0.3:8000": hosts[2],
      "listen 443": `listen 127.0.0.1:${port}`,
      "/etc/ssl/shop": folder,
      ...variant,
    });
    const places = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
      .map((name) => `${name}_temp_path ${folder}/${name};`)
      .join(" ");
    const file = `${folder}/nginx${port}.conf`;
    writeFileSync(
      file,
      `daemon off; master_process off; pid ${file}.pid; events {}
       http { access_log off; proxy_bind 127.0.0.9; ${places}\n${server} }`,
    );
    await serve(t, port, process.env.NGINX ?? "/usr/sbin/nginx", "-e", "stderr", "-c", file);
    const page = await open(t, `https://shop.example:${port}/`);
    await usesItsOwnSite(page);
    return page;
  }

  await parent.test("Vite passes a page's requests on", async (t) => {
    const port = await freePort();
    const file = `${folder}/vite.config.mjs`;
    writeFileSync(file, configuration("vite.config.js", { "127.0.0.1:8000": hosts[0] }));
    const vite = `${dirname(require.resolve("vite/package.json"))}/bin/vite.js`;
    await serve(t, port, "node", vite, site, "-c", file, "--host", "127.0.0.1", "--port", port);
    const page = await open(t, `http://localhost:${port}/`);
    await usesItsOwnSite(page);

    // Without the proxy, the node is another site. The page learns that, and what to set.
    const errors = await page.evaluate(async (node) => {
      const { SocketClient } = await import("/client/index.js");
      const headers = { "Content-Type": "application/json" };
      const answer = await fetch(`http://${node}/actors/Stall/a/add`, { method: "POST", headers });
      const call = new SocketClient([`ws://${node}`]).actor("Stall", "a").add({ by: 1 });
      const late = new Promise((done) => setTimeout(done, 10_000, "no error in time"));
      return [(await answer.json()).detail, await Promise.race([call.catch((e) => e.message), late])];
    }, hosts[0]);
    for (const error of errors) assert.match(error, /setting public-origins/);
  });

  await parent.test("a page whose name leads to a node reads nothing there", async (t) => {
    const ports = [cluster.urls[0], hosts[0]].map((address) => address.split(":").at(-1));
    for (const port of ports) {
      const page = await open(t, `http://evil.example:${port}/health`);
      assert.equal(await page.evaluate(async () => (await fetch("/openapi.json")).status), 403);
    }
  });

  for (const host of ["Host $http_host", "Host $host:$server_port", "X-Forwarded-Host $host"]) {
    await parent.test(`nginx with ${host}`, (t) => throughNginx(t, { "Host $host": host }));
  }

  await parent.test("nginx as the guide shows it, while a node dies", async (t) => {
    const page = await throughNginx(t);
    cluster.kill(1);
    for (let value = 3; value < 9; ++value) assert.deepEqual(await page.evaluate("add()"), { value });
    await usesItsOwnSite(await open(t, page.url()));
  });
});
