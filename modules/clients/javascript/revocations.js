// Revocations: the certificates that the file ca.crl of a client revokes (RFC 5280). For Node.js.
//
// The option `crl` of node:tls demands a current list from each authority, and so would lock a client
// out while an authority is replaced, or once a list is old. As in the C++ client, the file is
// trusted like the ca.crt beside it, and only the issuers and numbers in it count.
import { readFileSync } from "node:fs";

/** @typedef {{ tag: number, content: Buffer }} Item A value in DER. */

const tags = { integer: 0x02, sequence: 0x30, version: 0xa0 };

export class Revocations {
  #path;
  /** @type {Buffer | undefined} */
  #content;
  /** By serialText(). @type {Set<string>} */
  #revoked = new Set();

  /**
   * Throws if the file is damaged. Without the file, nothing is revoked.
   * @param {string} path
   */
  constructor(path) {
    this.#path = path;
    try {
      this.#read();
    } catch (cause) {
      const { code } = /** @type {NodeJS.ErrnoException} */ (cause);
      if (code === "ENOENT") return;
      throw code ? cause : new Error(`${path} has no revocation list, or a damaged one`, { cause });
    }
  }

  /**
   * Reads the file again, and returns an error if it revokes this certificate or one of its issuers.
   * @param {import("node:tls").DetailedPeerCertificate} shown
   * @returns {Error | undefined}
   */
  check(shown) {
    try {
      this.#read();
    } catch {
      // The file may be half copied. The revocations so far stay in force.
    }
    const chain = new Set([shown]); // A root is its own issuer.
    for (const { raw, issuerCertificate } of chain) {
      if (this.#revoked.has(serialOf(raw))) return new Error("the certificate of the node is revoked by ca.crl");
      if (issuerCertificate) chain.add(issuerCertificate);
    }
    return undefined;
  }

  #read() {
    const content = readFileSync(this.#path);
    if (this.#content?.equals(content)) return;
    const [, ...texts] = content.toString("latin1").split("-----BEGIN X509 CRL-----");
    const lists = texts.map((text) => Buffer.from(text.split("-----")[0], "base64"));
    // An older file takes no revocation back.
    for (const serial of (lists.length > 0 ? lists : [content]).flatMap(revokedBy)) this.#revoked.add(serial);
    this.#content = content;
  }
}

/**
 * @param {Buffer} der
 * @returns {Item[]}
 */
function itemsIn(der) {
  const items = [];
  for (let at = 0; at < der.length; ) {
    const tag = der[at++];
    let size = der[at++];
    if (size >= 0x80) {
      const sizeBytes = der.subarray(at, (at += size - 0x80));
      size = sizeBytes.reduce((sum, byte) => sum * 256 + byte, 0);
    }
    if (!(at + size <= der.length)) throw new Error("an item is cut off");
    items.push({ tag, content: der.subarray(at, (at += size)) });
  }
  return items;
}

/**
 * Returns the fields of a certificate or a list.
 * @param {Buffer} der
 */
function signedFields(der) {
  const [whole] = itemsIn(der);
  const [signed] = itemsIn(whole.content);
  return itemsIn(signed.content);
}

/**
 * @param {Item} issuer
 * @param {Item} number
 */
function serialText(issuer, number) {
  return `${issuer.content.toString("hex")} ${number.content.toString("hex")}`;
}

/** @param {Buffer} list */
function revokedBy(list) {
  const [, issuer, ...rest] = signedFields(list).filter(({ tag }) => tag !== tags.integer); // Without the version.
  const entries = rest.find(({ tag }) => tag === tags.sequence); // The other fields are dates and extensions.
  return entries ? itemsIn(entries.content).map(({ content }) => serialText(issuer, itemsIn(content)[0])) : [];
}

/** @param {Buffer} certificate */
function serialOf(certificate) {
  const [number, , issuer] = signedFields(certificate).filter(({ tag }) => tag !== tags.version);
  return serialText(issuer, number);
}
