// Compact JWE with A256GCM, written from RFC 7516 and 7518 with node:crypto alone. quinto/crypto uses
// the library jose, so its tests need a second opinion.
import * as crypto from "node:crypto";

export const ECDH = "ECDH-ES+A256KW";
export const PBES2 = "PBES2-HS512+A256KW";

export const bytes = (text) => Buffer.from(text, "base64url");
export const headerOf = (jwe) => JSON.parse(bytes(jwe.split(".")[0]));
export const publicOf = ({ d, ...rest }) => rest;
export const newPrivateKey = () => {
  const pair = crypto.createECDH("prime256v1");
  const point = pair.generateKeys();
  const d = Buffer.from(pair.getPrivateKey("hex").padStart(64, "0"), "hex");
  const text = (part) => part.toString("base64url");
  return { kty: "EC", crv: "P-256", x: text(point.subarray(1, 33)), y: text(point.subarray(33)), d: text(d) };
};

const WRAP_IV = Buffer.alloc(8, 0xa6);

/** The Concat KDF of RFC 7518, section 4.6.2, without parties, for 256 bits. */
function agree(mine, theirs) {
  const secret = crypto.diffieHellman({
    privateKey: crypto.createPrivateKey({ key: mine, format: "jwk" }),
    publicKey: crypto.createPublicKey({ key: theirs, format: "jwk" }),
  });
  const info = `\0\0\0\x0e${ECDH}\0\0\0\0\0\0\0\0\0\0\x01\0`;
  return crypto.createHash("sha256").update("\0\0\0\x01").update(secret).update(info).digest();
}

/** RFC 7518, section 4.8. */
const stretch = (phrase, { p2s, p2c }) =>
  crypto.pbkdf2Sync(phrase, Buffer.concat([Buffer.from(`${PBES2}\0`), bytes(p2s)]), p2c, 32, "sha512");

/** Returns the JSON content. `key` is a key in base64url, a private JWK, or a passphrase. */
export function read(jwe, key) {
  const header = headerOf(jwe);
  const [head, ...parts] = jwe.split(".");
  const [wrapped, iv, body, tag] = parts.map(bytes);
  const unwrap = (bits) => crypto.createDecipheriv("aes256-wrap", bits, WRAP_IV).update(wrapped);
  const content = {
    dir: () => bytes(key),
    [ECDH]: () => unwrap(agree(key, header.epk)),
    [PBES2]: () => unwrap(stretch(key, header)),
  }[header.alg]();
  const aes = crypto.createDecipheriv("aes-256-gcm", content, iv).setAAD(Buffer.from(head)).setAuthTag(tag);
  return JSON.parse(Buffer.concat([aes.update(body), aes.final()]));
}

/** Reverses `read`, by the `alg` of the header. */
export function write(value, key, header) {
  const content = header.alg === "dir" ? bytes(key) : crypto.randomBytes(32);
  const wrap = (bits) => crypto.createCipheriv("aes256-wrap", bits, WRAP_IV).update(content);
  let wrapped = Buffer.alloc(0);
  if (header.alg === ECDH) {
    const mine = newPrivateKey();
    header = { epk: publicOf(mine), ...header };
    wrapped = wrap(agree(mine, key));
  } else if (header.alg === PBES2) {
    header = { p2s: crypto.randomBytes(16).toString("base64url"), p2c: 1000, ...header };
    wrapped = wrap(stretch(key, header));
  }
  const head = Buffer.from(JSON.stringify({ enc: "A256GCM", ...header })).toString("base64url");
  const iv = crypto.randomBytes(12);
  const aes = crypto.createCipheriv("aes-256-gcm", content, iv).setAAD(Buffer.from(head));
  const body = Buffer.concat([aes.update(JSON.stringify(value)), aes.final()]);
  return [head, ...[wrapped, iv, body, aes.getAuthTag()].map((part) => part.toString("base64url"))].join(".");
}
