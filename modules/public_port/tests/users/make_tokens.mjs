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
  const hash = `sha${header.alg.slice(2)}`;
  if (header.alg[0] === "H") return `${text}.${part(crypto.createHmac(hash, key).update(text).digest())}`;
  const options = { key: key.privateKey, dsaEncoding: "ieee-p1363", saltLength: -1 };
  if (header.alg[0] === "P") options.padding = crypto.constants.RSA_PKCS1_PSS_PADDING;
  return `${text}.${part(crypto.sign(hash, Buffer.from(text), options))}`;
}
function print(name, token, outcome, keys = jwks(jwk(rsa))) {
  console.log([name, Buffer.from(keys).toString("base64"), token, outcome].join("\t"));
}

for (const bits of [256, 384, 512]) {
  const secret = crypto.randomBytes(64);
  for (const [kind, key] of [["RS", rsa], ["PS", rsa], ["ES", curve(bits)], ["HS", secret]]) {
    const alg = kind + bits;
    const keys = jwks(key === secret ? { kty: "oct", k: part(secret) } : jwk(key));
    const token = sign({ alg }, good, key);
    const [header, claims, signature] = token.split(".");
    const bytes = Buffer.from(signature, "base64url");
    print(alg, token, "user ann", keys);
    if (key !== secret) print(`${alg} by PEM`, token, "user ann", pem(thief) + pem(key));
    print(`${alg} changed`, `${header}.${part({ ...good, sub: "eve" })}.${signature}`, "signature", keys);
    for (const forged of [Buffer.alloc(bytes.length), bytes.subarray(0, 0), bytes.subarray(0, 1), Buffer.alloc(3000, 1)])
      print(`${alg} forged`, `${header}.${claims}.${forged.toString("base64url")}`, "signature", keys);
  }
}

const alg = "RS256";
const claiming = (more) => sign({ alg }, { ...good, ...more });
print("Auth0", claiming({ sub: "auth0|7", aud: ["info", "shop"], "https://x.y/roles": ["a"] }), "user auth0|7 https://x.y/roles=a");
print("Keycloak", claiming({ realm_access: { roles: ["a", "b"] } }), "user ann realm_access.roles=a realm_access.roles=b",
  jwks(jwk(thief, { use: "enc", alg: "RSA-OAEP" }), jwk(pair("ed25519")), jwk(rsa, { use: "sig", alg, x5c: ["AA"] })));
print("Firebase", claiming({ email_verified: true }), "user ann email_verified=true", JSON.stringify({ j: pem(thief), k: pem(rsa) }));
for (const none of ["none", "None", "", 7, undefined]) print("none", `${part({ alg: none })}.${part(good)}.`, "`alg`");
print("public key as secret", sign({ alg: "HS256" }, good, pem(rsa)), "signature", pem(rsa));
print("another algorithm", sign({ alg: "PS256" }), "signature", jwks(jwk(rsa, { alg })));
print("own key", sign({ alg, jwk: jwk(thief), jku: "https://x.y" }, good, thief), "signature");
print("crit", sign({ alg, crit: ["b64"], b64: false }), "`crit`");
print("kid", sign({ alg, kid: "../../dev/null" }), "`kid`");
print("weak key", sign({ alg }, good, weak), "expected a JWKS", pem(weak));
print("key for encryption", sign({ alg }), "expected a JWKS", jwks(jwk(rsa, { use: "enc" })));
print("half a file", sign({ alg }), "expected a JWKS", pem(rsa) + pem(thief).slice(0, 200));
print("broken keys", sign({ alg }), "expected a JWKS", jwks(7, {}, { kty: "RSA" }, { kty: "EC", crv: "P-256" }, { kty: "EC", crv: "P-256", x: "AA", y: "AA" }, { kty: "oct" }));
print("two users", sign({ alg }, JSON.stringify(good).replace("{", '{"sub":"eve",')), "malformed");
const having = (member) => sign({ alg }, JSON.stringify(good).replace("{", `{${member},`));
print("big integers", having('"a":["ä",18446744073709551615,-9223372036854775809]'), "user ann a=ä a=18446744073709551615 a=-9223372036854775809");
print("big real", having('"a":1e999'), "malformed");
print("zero byte", claiming({ sub: "ann\0x" }), "malformed");
print("deep", `${part(`{"a":${"[".repeat(5000)}`)}.e30.AA`, "no signed JWT");
print("leeway", claiming({ exp: 996.5, nbf: 1004 }), "user ann");
print("expired", claiming({ exp: 995 }), "has expired");
for (const [claim, values] of Object.entries({
  exp: [undefined, "2000"], nbf: [1006, "0"], iss: [undefined, "other", ["issuer"]],
  aud: [undefined, "shop2", []], sub: [undefined, "", ["ann"], { "": "ann" }],
})) {
  for (const value of values) print(claim, claiming({ [claim]: value }), `\`${claim}\``);
}
