// Prints the cases of jwt_test.cc, made by Node's cryptography. Each line has a name, the keys in
// base64, a token, and "user NAME" or a part of the error. The time is 1000.
import crypto from "node:crypto";

const pair = (kind, options) => crypto.generateKeyPairSync(kind, options);
const [rsa, thief, weak] = [2048, 2048, 1024].map((modulusLength) => pair("rsa", { modulusLength }));
const curve = (bits) => pair("ec", { namedCurve: `P-${bits === 512 ? 521 : bits}` });
const pem = (key) => key.publicKey.export({ type: "spki", format: "pem" });
const jwk = (key, more) => ({ ...key.publicKey.export({ format: "jwk" }), kid: "k", ...more });
const jwks = (...keys) => JSON.stringify({ keys });
const part = (value) => Buffer.from(value.length ? value : JSON.stringify(value)).toString("base64url");
const good = { sub: "ann", iss: "issuer", aud: "shop", exp: 2000 };

function sign(header, claims = good, key = rsa) {
  const text = `${part({ kid: "k", ...header })}.${part(claims)}`;
  const hash = header.alg.startsWith("Ed") ? null : `sha${header.alg.slice(2)}`;
  if (header.alg[0] === "H") return `${text}.${part(crypto.createHmac(hash, key).update(text).digest())}`;
  const options = { key: key.privateKey, dsaEncoding: "ieee-p1363", saltLength: -1 };
  if (header.alg[0] === "P") options.padding = crypto.constants.RSA_PKCS1_PSS_PADDING;
  return `${text}.${part(crypto.sign(hash, Buffer.from(text), options))}`;
}
function print(name, token, outcome, keys = jwks(jwk(rsa))) {
  console.log([name, Buffer.from(keys).toString("base64"), token, outcome].join("\t"));
}

const secret = crypto.randomBytes(64);
const [ed25519, ed448] = [pair("ed25519"), pair("ed448")];
const signers = [["EdDSA", ed25519], ["EdDSA", ed448], ["Ed25519", ed25519], ["Ed448", ed448]];
for (const bits of [256, 384, 512])
  signers.push([`RS${bits}`, rsa], [`PS${bits}`, rsa], [`ES${bits}`, curve(bits)], [`HS${bits}`, secret]);
for (const [alg, key] of signers) {
  const keys = jwks(key === secret ? { kty: "oct", k: part(secret) } : jwk(key));
  const token = sign({ alg }, good, key);
  const [header, claims, signature] = token.split(".");
  const bytes = Buffer.from(signature, "base64url");
  print(alg, token, "user ann", keys);
  if (key !== secret) print(`${alg} by PEM`, token, "user ann", pem(thief) + pem(key));
  print(`${alg} changed`, `${header}.${part({ ...good, sub: "eve" })}.${signature}`, "signature", keys);
  const [zero, half] = [Buffer.alloc(1), bytes.length / 2];
  const forgeries = [
    [Buffer.alloc(bytes.length)], [], [bytes.subarray(0, 1)], [bytes.subarray(0, -1)], [Buffer.alloc(3000, 1)],
    [bytes, zero], [zero, bytes], [zero, bytes.subarray(0, half), zero, bytes.subarray(half)]];
  for (const pieces of forgeries)
    print(`${alg} forged`, `${header}.${claims}.${Buffer.concat(pieces).toString("base64url")}`, "signature", keys);
  // The last character has spare bits, unless the bytes fill it.
  const respelt = token.slice(0, -1) + String.fromCharCode(token.at(-1).charCodeAt(0) + 1);
  if (bytes.length % 3 !== 0) print(`${alg} respelt`, respelt, "plain base64url", keys);
}
print("another curve", sign({ alg: "Ed448" }, good, ed25519), "signature", pem(ed25519));
const p384 = curve(384), koblitz = pair("ec", { namedCurve: "secp256k1" });
print("another curve", sign({ alg: "ES256" }, good, p384), "signature", pem(p384));
print("unknown curve", sign({ alg: "ES256" }, good, koblitz), "expected a JWKS", pem(koblitz));

const alg = "RS256";
const claiming = (more) => sign({ alg }, { ...good, ...more });
print("Auth0", claiming({ sub: "auth0|7", aud: ["info", "shop"], "https://x.y/roles": ["a"] }), "user auth0|7 https://x.y/roles=a");
print("Keycloak", claiming({ realm_access: { roles: ["a", "b"] } }), "user ann realm_access.roles=a realm_access.roles=b",
  jwks(jwk(thief, { use: "enc", alg: "RSA-OAEP" }), jwk(pair("x25519")), jwk(rsa, { use: "sig", alg, x5c: ["AA"] })));
print("Firebase", claiming({ email_verified: true }), "user ann email_verified=true", JSON.stringify({ j: pem(thief), k: pem(rsa) }));
print("scopes", claiming({ scope: "openid  cart:write", scp: ["a"], name: "A B" }), "user ann name=A B scope=openid scope=cart:write scp=a");
print("Entra", claiming({ scp: "User.Read Cart.Write" }), "user ann scp=User.Read scp=Cart.Write");
print("half an emoji", claiming({ nick: "a\ud83d", "\ude00": 1, roles: ["\ud83d", "b"] }), "user ann roles=b sub=ann");
for (const none of ["none", "None", "", 7, undefined]) print("none", `${part({ alg: none })}.${part(good)}.`, "`alg`");
print("public key as secret", sign({ alg: "HS256" }, good, pem(rsa)), "signature", pem(rsa));
print("another algorithm", sign({ alg: "PS256" }), "signature", jwks(jwk(rsa, { alg })));
print("own key", sign({ alg, jwk: jwk(thief), jku: "https://x.y" }, good, thief), "signature");
print("crit", sign({ alg, crit: ["b64"], b64: false }), "`crit`");
print("kid", sign({ alg, kid: "../../dev/null" }), "`kid`");
print("weak key", sign({ alg }, good, weak), "expected a JWKS", pem(weak));
print("key for encryption", sign({ alg }), "expected a JWKS", jwks(jwk(rsa, { use: "enc" })));
print("half a file", sign({ alg }), "expected a JWKS", pem(rsa) + pem(thief).slice(0, 200));
print("broken keys", sign({ alg }), "expected a JWKS", jwks(7, {}, { kty: "RSA" }, { kty: "EC", crv: "P-256" }, { kty: "EC", crv: "P-256", x: "AA", y: "AA" }, { kty: "oct" }, jwk(rsa, { e: "AQ" }), { kty: "OKP", crv: "Ed25519" }));
print("two users", sign({ alg }, JSON.stringify(good).replace("{", '{"sub":"eve",')), "malformed");
const having = (member) => sign({ alg }, JSON.stringify(good).replace("{", `{${member},`));
print("big integers", having('"a":["ä",18446744073709551615,-9223372036854775809]'), "user ann a=ä a=18446744073709551615 a=-9223372036854775809");
print("big real", having('"a":1e999'), "malformed");
print("two roles", having('"a":[{"role":1,"role":2}]'), "malformed");
print("deep", `${part(`{"a":${"[".repeat(5000)}`)}.e30.AA`, "no signed JWT");
print("leeway", claiming({ exp: 996.5, nbf: 1004 }), "user ann");
print("expired", claiming({ exp: 995 }), "has expired");
for (const [claim, values] of Object.entries({
  exp: [undefined, "2000"], nbf: [1006, "0"], iss: [undefined, "other", ["issuer"]],
  aud: [undefined, "shop2", []], sub: [undefined, "", ["ann"], { "": "ann" }, "ann\ud83d"],
})) {
  for (const value of values) print(claim, claiming({ [claim]: value }), `\`${claim}\``);
}
