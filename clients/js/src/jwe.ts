// JSON in compact JWE (RFC 7516, 7518), with Web Crypto alone. The caller chooses the algorithm by
// the function that it calls. A header never does, because it comes from the server.
import { decode, encode } from "./base64.js";

/** A protected header. It can be trusted only after its JWE was decrypted. */
export type Header = Record<string, any>;

const CURVE = { name: "ECDH", namedCurve: "P-256" };
const FOR_PERSON = "ECDH-ES+A256KW";
const BEHIND_PHRASE = "PBES2-HS512+A256KW";
const ROUNDS = 210_000;
/** More rounds would let a server freeze the page. */
const MAX_ROUNDS = 2_000_000;
/** Contents grow to 256 B, 1, 4, 16 or 64 KiB, and then in steps of this many bytes. */
const PADDING_STEP = 65536;

const { subtle } = crypto;
const utf8 = (text: string) => new TextEncoder().encode(text);
const parse = (bytes: BufferSource) => JSON.parse(new TextDecoder().decode(bytes));
const gcm = (key: string) =>
  subtle.importKey("raw", decode(key), "AES-GCM", true, ["encrypt", "decrypt"]);
const wrapper = (bits: ArrayBuffer) =>
  subtle.importKey("raw", bits, "AES-KW", false, ["wrapKey", "unwrapKey"]);

/** Returns random bytes. */
export const random = (count: number) => crypto.getRandomValues(new Uint8Array(count));

/** Returns the SHA-256 of a value's JSON. */
export const digest = async (value: unknown) =>
  new Uint8Array(await subtle.digest("SHA-256", utf8(JSON.stringify(value))));

/** Returns a key for `encrypt`, in base64url. */
export const newKey = () => encode(random(32));

/** Returns a private key for `decryptAs`. */
export const newPrivateKey = async () =>
  subtle.exportKey("jwk", (await subtle.generateKey(CURVE, true, ["deriveBits"])).privateKey);

/** Returns the public part of a key. */
export const publicOf = ({ kty, crv, x, y }: JsonWebKey): JsonWebKey => ({ kty, crv, x, y });

/** Reads the header, without checking it. */
export const headerOf = (jwe: string): Header => parse(decode(jwe.split(".")[0]));

/** The Concat KDF of RFC 7518, section 4.6.2. `info` is its OtherInfo, a byte for each letter. */
export async function agree(
  mine: JsonWebKey,
  theirs: JsonWebKey,
  info = `\0\0\0\x0e${FOR_PERSON}\0\0\0\0\0\0\0\0\0\0\x01\0`, // no parties; 256 bits
) {
  const secret = await subtle.deriveBits(
    { ...CURVE, public: await subtle.importKey("jwk", theirs, CURVE, false, []) },
    await subtle.importKey("jwk", mine, CURVE, false, ["deriveBits"]),
    256,
  );
  const input = new Uint8Array([0, 0, 0, 1, ...new Uint8Array(secret), ...decode(btoa(info))]);
  return subtle.digest("SHA-256", input);
}

/** PBKDF2 as in RFC 7518, section 4.8. */
export async function stretch(phrase: string, { p2s, p2c }: Header) {
  if (p2c > MAX_ROUNDS) throw new Error("Too many rounds");
  const salt = new Uint8Array([...utf8(BEHIND_PHRASE), 0, ...decode(p2s)]);
  // Keyboards differ in how they compose letters with accents.
  const bytes = utf8(phrase.normalize("NFKC"));
  return subtle.deriveBits(
    { name: "PBKDF2", hash: "SHA-512", salt, iterations: p2c },
    await subtle.importKey("raw", bytes, "PBKDF2", false, ["deriveBits"]),
    256,
  );
}

/** Appends spaces, which JSON ignores, so that the size says little about the content. */
function pad(json: Uint8Array) {
  let size = 256;
  while (size < json.length) size += Math.min(3 * size, PADDING_STEP);
  const padded = new Uint8Array(size).fill(32);
  padded.set(json);
  return padded;
}

/** Encrypts with `key`. With `wrapWith`, the JWE carries the key, wrapped with those bits. */
export async function encrypt(key: string, value: unknown, header: Header, wrapWith?: ArrayBuffer) {
  const head = encode(utf8(JSON.stringify({ alg: "dir", enc: "A256GCM", ...header })));
  const iv = random(12);
  const aes = await gcm(key);
  const sealed = await subtle.encrypt(
    { name: "AES-GCM", iv, additionalData: utf8(head) },
    aes,
    pad(utf8(JSON.stringify(value))),
  );
  const wrapped =
    wrapWith && encode(await subtle.wrapKey("raw", aes, await wrapper(wrapWith), "AES-KW"));
  return [head, wrapped, ...[iv, sealed.slice(0, -16), sealed.slice(-16)].map(encode)].join(".");
}

/** Returns the content. `key` is the key itself, or the bits that unwrap it. */
export async function decryptBytes(key: string | ArrayBuffer, jwe: string) {
  const [head, ...parts] = jwe.split(".");
  const [wrapped, iv, body, tag] = parts.map(decode);
  const aes = await (typeof key === "string"
    ? gcm(key)
    : subtle.unwrapKey("raw", wrapped, await wrapper(key), "AES-KW", "AES-GCM", true, ["decrypt"]));
  const sealed = new Uint8Array([...body, ...tag]);
  return subtle.decrypt({ name: "AES-GCM", iv, additionalData: utf8(head) }, aes, sealed);
}

/** Reverses `encrypt`. It rejects if the key is wrong or anything was changed. */
export const decrypt = (key: string | ArrayBuffer, jwe: string) =>
  decryptBytes(key, jwe).then(parse);

/** Encrypts for the owner of a public key. */
export async function encryptFor(theirs: JsonWebKey, value: unknown) {
  const mine = await newPrivateKey();
  const header = { alg: FOR_PERSON, epk: publicOf(mine) };
  return encrypt(newKey(), value, header, await agree(mine, theirs));
}

/** Reverses `encryptFor`. */
export const decryptAs = async (mine: JsonWebKey, jwe: string) =>
  decrypt(await agree(mine, headerOf(jwe).epk), jwe);

/** Encrypts with a passphrase. */
export async function encryptBehind(phrase: string, value: unknown) {
  const header = { alg: BEHIND_PHRASE, p2s: newKey(), p2c: ROUNDS };
  return encrypt(newKey(), value, header, await stretch(phrase, header));
}

/** Reverses `encryptBehind`. */
export const decryptBehind = async (phrase: string, jwe: string) =>
  decrypt(await stretch(phrase, headerOf(jwe)), jwe);
