#!/usr/bin/env node
// The command `troupe-client`.
import { parseArgs } from "node:util";
import { objectOf } from "./answers.js";
import { fetchWithCertificates } from "./node.js";
import { typesOf } from "./types.js";

const usage = `usage: troupe-client types URL [--certs DIR] > actors.d.ts

Writes TypeScript types for the actors of a cluster. URL is a node, such as http://127.0.0.1:7100.

  --certs DIR   A directory with certificates of a client. Needed if the nodes have certificates.
`;

function fail(message, code) {
  console.error(message);
  process.exit(code);
}

let args;
try {
  args = parseArgs({ options: { certs: { type: "string" } }, allowPositionals: true });
} catch (error) {
  fail(`${error.message}\n${usage}`, 2);
}
const [command, url, ...rest] = args.positionals;
if (command !== "types" || url === undefined || rest.length > 0) fail(usage, 2);
try {
  const { certs } = args.values;
  const get = certs === undefined ? fetch : fetchWithCertificates(certs);
  const answer = await get(`${url.replace(/\/+$/, "")}/openapi.json`);
  process.stdout.write(typesOf(await objectOf(url, answer, "paths", "components")));
} catch (error) {
  fail(`${url}: ${error.cause?.message ?? error.message}`, 1);
}
