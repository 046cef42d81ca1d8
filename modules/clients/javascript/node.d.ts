/**
 * Returns a `fetch` that uses certificates, for the option `fetch` of a client in Node.js.
 *
 * @param directory A directory with the files `ca.crt`, `tls.crt` and `tls.key`, such as the folder
 *   `client` that `troupe certs` makes. If it has a file `ca.crl`, the nodes' certificates in that
 *   list are refused.
 */
export function fetchWithCertificates(directory: string): typeof fetch;
