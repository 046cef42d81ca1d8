// server.mjs PORT: does the work of a Shelf of features.capnp with only node:http and JSON.
import { createServer } from "node:http";

let shelf = { items: [] };

const methods = {
  "/fill": (body) => (shelf = JSON.parse(body)),
  "/list": () => shelf,
  "/sum": (body) => ({ value: JSON.parse(body).items.reduce((sum, item) => sum + item.count, 0) }),
};

createServer({ keepAliveTimeout: 0 }, (request, response) => {
  const chunks = [];
  request.on("data", (chunk) => chunks.push(chunk));
  request.on("end", () => response.end(JSON.stringify(methods[request.url](Buffer.concat(chunks).toString()))));
}).listen(Number(process.argv[2]), "127.0.0.1");
