// Certificates for clients in Node.js, whose own fetch cannot use certificates of a client.
import { readFileSync } from "node:fs";
import { Agent, request } from "node:https";
import { join } from "node:path";
import { Readable } from "node:stream";
import { checkServerIdentity } from "node:tls";
import { Revocations } from "./revocations.js";
import { byNode, transports } from "./transport.js";

// The certificates of all nodes have this name. They rarely have that of a forwarded port.
const nodeName = "troupe-node";

export function fetchWithCertificates(directory) {
  const read = (file) => readFileSync(join(directory, file));
  const revocations = new Revocations(join(directory, "ca.crl"));
  const certificates = {
    ca: read("ca.crt"),
    cert: read("tls.crt"),
    key: read("tls.key"),
    // Returns an error if the certificate is revoked, or has neither name.
    checkServerIdentity: (host, shown) =>
      revocations.check(shown) ?? (checkServerIdentity(nodeName, shown) && checkServerIdentity(host, shown)),
    maxCachedSessions: 0, // A resumed session would skip that check.
  };
  // A new connection costs much more than a call, so calls share some. Topics need one each.
  const calls = new Agent({ keepAlive: true, maxSockets: 32, ...certificates });
  const topics = new Agent(certificates);
  const agentFor = ({ headers }) => (headers?.Accept === "text/event-stream" ? topics : calls);
  const fetch = (url, { body, ...options } = {}) =>
    new Promise((resolve, reject) => {
      request(url, { agent: agentFor(options), ...options }, resolve)
        .on("error", reject)
        .end(body);
    }).then((answer) => {
      const { statusCode: status, headers } = answer;
      return new Response(Readable.toWeb(answer), { status, headers });
    });
  transports.set(fetch, byNode(request, agentFor)); // Spares a client the Response.
  return fetch;
}
