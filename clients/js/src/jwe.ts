// JSON in compact JWE (RFC 7516), by the library jose. The caller chooses the algorithm by the
// function that it calls. A header never does, because it comes from the server.
import {
  base64url,
  CompactEncrypt,
  compactDecrypt,
  decodeProtectedHeader,
  exportJWK,
  generateKeyPair,
  type JWK,
} from "jose";

/** A protected header. It can be trusted only after its JWE was decrypted. */
export type Header = Record<string, any>;

const CONTENT = "A256GCM";
const FOR_PERSON = "ECDH-ES+A256KW";
const BEHIND_PHRASE = "PBES2-HS512+A256KW";
const ROUNDS = 210_000;
/** More rounds would let a server freeze the page. */
const MAX_ROUNDS = 2_000_000;
/** Contents grow to 256 B, 1, 4, 16 or 64 KiB, and then in steps of this many bytes. */
const PADDING_STEP = 65536;

const utf8 = (text: string) => new TextEncoder().encode(text);
// Keyboards differ in how they compose letters with accents.
const bytesOf = (phrase: string) => utf8(phrase.normalize("NFKC"));

/** Returns random bytes. */
export const random = (count: number) => crypto.getRandomValues(new Uint8Array(count));

/** Returns the SHA-256 of a value's JSON. */
export const digest = async (value: unknown) =>
  new Uint8Array(await crypto.subtle.digest("SHA-256", utf8(JSON.stringify(value))));

/** Returns the HMAC-SHA-256 of a value's JSON. Its key is the `d` of a private key. */
export async function mac({ d }: JWK, value: unknown) {
  const algorithm = { name: "HMAC", hash: "SHA-256" };
  const secret = { kty: "oct", k: d };
  const key = await crypto.subtle.importKey("jwk", secret, algorithm, false, ["sign"]);
  const signature = await crypto.subtle.sign("HMAC", key, utf8(JSON.stringify(value)));
  return base64url.encode(new Uint8Array(signature));
}

/** Returns a key for `encrypt`, in base64url. */
export const newKey = () => base64url.encode(random(32));

/** Returns a private key on P-256, for `decryptAs`. */
export const newPrivateKey = async (): Promise<JWK> =>
  exportJWK((await generateKeyPair(FOR_PERSON, { extractable: true })).privateKey);

/** Returns the public part of a key. */
export const publicOf = ({ kty, crv, x, y }: JWK): JWK => ({ kty, crv, x, y });

/** Reads the header, without checking it. It is empty for what is not a JWE. */
export function headerOf(jwe: string | undefined): Header {
  try {
    return decodeProtectedHeader(`${jwe}`);
  } catch {
    return {};
  }
}

/** Appends spaces, which JSON ignores, so that the size says little about the content. */
function pad(json: Uint8Array) {
  let size = 256;
  while (size < json.length) size += Math.min(3 * size, PADDING_STEP);
  const padded = new Uint8Array(size).fill(32);
  padded.set(json);
  return padded;
}

const write = (alg: string, value: unknown, header?: Header) =>
  new CompactEncrypt(pad(utf8(JSON.stringify(value)))).setProtectedHeader({
    ...header,
    alg,
    enc: CONTENT,
  });

async function read(alg: string, key: JWK | Uint8Array, jwe: string) {
  const { plaintext } = await compactDecrypt(jwe, key, {
    keyManagementAlgorithms: [alg],
    contentEncryptionAlgorithms: [CONTENT],
    maxPBES2Count: MAX_ROUNDS,
    maxDecompressedLength: 0,
  });
  return JSON.parse(new TextDecoder().decode(plaintext));
}

/** Encrypts with a key of `newKey`. */
export const encrypt = (key: string, value: unknown, header: Header) =>
  write("dir", value, header).encrypt(base64url.decode(key));

/** Reverses `encrypt`. It rejects if the key is wrong or anything was changed. */
export const decrypt = async (key: string, jwe: string) => read("dir", base64url.decode(key), jwe);

/** Encrypts for the owner of a key. Only its public part is used. */
export const encryptFor = async (theirs: JWK, value: unknown) =>
  write(FOR_PERSON, value).encrypt(publicOf(theirs));

/** Reverses `encryptFor`. */
export const decryptAs = (mine: JWK, jwe: string) => read(FOR_PERSON, mine, jwe);

/** Encrypts with a passphrase. */
export const encryptBehind = (phrase: string, value: unknown, header?: Header) =>
  write(BEHIND_PHRASE, value, header)
    .setKeyManagementParameters({ p2c: ROUNDS })
    .encrypt(bytesOf(phrase));

/** Reverses `encryptBehind`. */
export const decryptBehind = (phrase: string, jwe: string) =>
  read(BEHIND_PHRASE, bytesOf(phrase), jwe);
