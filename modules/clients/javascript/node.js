// Certificates for clients in Node.js, whose own fetch cannot use certificates of a client.
import { readFileSync } from "node:fs";
import { Agent, request } from "node:https";
import { join } from "node:path";
import { Readable } from "node:stream";

export function fetchWithCertificates(directory) {
  const read = (file) => readFileSync(join(directory, file));
  const certificates = { ca: read("ca.crt"), cert: read("tls.crt"), key: read("tls.key") };
  // A new connection costs much more than a call, so calls share some. Topics need one each.
  const calls = new Agent({ keepAlive: true, maxSockets: 32, ...certificates });
  const topics = new Agent(certificates);
  return (url, { body, ...options } = {}) =>
    new Promise((resolve, reject) => {
      const answered = (answer) => {
        const { statusCode: status, statusMessage: statusText } = answer;
        resolve(new Response(Readable.toWeb(answer), { status, statusText }));
      };
      const agent = options.headers?.Accept === "text/event-stream" ? topics : calls;
      request(url, { agent, ...options }, answered)
        .on("error", reject)
        .end(body);
    });
}
