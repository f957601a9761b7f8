// The formats of quinto/crypto, against a second implementation.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { bytes, ECDH, headerOf, PBES2, read, write } from "../../../scripts/harness/rfc7516.mjs";

const tools = process.env.CLIENT_TOOLS;
const { outputFiles } = await createRequire(`${tools}/`)("esbuild").build({
  entryPoints: [fileURLToPath(new URL("../src/jwe.ts", import.meta.url))],
  nodePaths: [tools],
  bundle: true,
  format: "esm",
  write: false,
});
const jwe = await import(`data:text/javascript,${encodeURIComponent(outputFiles[0].text)}`);

const [key, mine, value] = [jwe.newKey(), await jwe.newPrivateKey(), { text: "Grüße 🌍" }];
const forMe = write(value, jwe.publicOf(mine), { alg: ECDH });

test("others read what it writes", async () => {
  assert.deepEqual(read(await jwe.encrypt(key, value, {}), key), value);
  assert.deepEqual(read(await jwe.encryptFor(mine, value), mine), value);
  const behind = await jwe.encryptBehind("cafe\u0301", value);
  assert.deepEqual(read(behind, "caf\u00e9"), value);
  assert.equal(headerOf(behind).p2c, 210_000);
});

test("it reads what others write", async () => {
  assert.deepEqual(await jwe.decrypt(key, write(value, key, { alg: "dir" })), value);
  assert.deepEqual(await jwe.decryptAs(mine, forMe), value);
  assert.deepEqual(
    await jwe.decryptBehind("cafe\u0301", write(value, "caf\u00e9", { alg: PBES2 })),
    value,
  );
});

test("a change of any part is refused", async () => {
  const parts = forMe.split(".");
  const added = Buffer.from(JSON.stringify({ ...headerOf(forMe), uri: "/other" }));
  for (const [i, part] of parts.entries()) {
    const changed = i ? bytes(part).map((byte, at) => (at ? byte : byte ^ 1)) : added;
    await assert.rejects(
      jwe.decryptAs(mine, parts.with(i, changed.toString("base64url")).join(".")),
    );
  }
});

test("a header chooses neither the algorithms nor the amount of work", async () => {
  const phrase = "thirty-two letters, like any key";
  const asKey = Buffer.from(phrase).toString("base64url");
  await assert.rejects(jwe.decryptBehind(phrase, write(value, asKey, { alg: "dir" })), /"alg"/);
  await assert.rejects(jwe.decrypt(asKey, write(value, phrase, { alg: PBES2 })), /"alg"/);
  await assert.rejects(
    jwe.decrypt(key, write(value, key, { alg: "dir", enc: "A128CBC-HS256" })),
    /"enc"/,
  );
  await assert.rejects(jwe.decrypt(key, write(value, key, { alg: "dir", zip: "DEF" })), /"zip"/);
  const parts = write(value, phrase, { alg: PBES2 }).split(".");
  const head = Buffer.from(JSON.stringify({ ...headerOf(parts[0]), p2c: 1e9 })).toString(
    "base64url",
  );
  await assert.rejects(jwe.decryptBehind(phrase, parts.with(0, head).join(".")), /"p2c"/);
});

test("the size says little about the content", async () => {
  for (const [length, size] of [
    [2, 256],
    [256, 256],
    [257, 1024],
    [20_000, 65536],
    [140_000, 196608],
  ]) {
    const text = "x".repeat(length - 2);
    const sealed = await jwe.encrypt(key, text, {});
    assert.equal(bytes(sealed.split(".")[3]).length, size);
    assert.equal(await jwe.decrypt(key, sealed), text);
  }
});
