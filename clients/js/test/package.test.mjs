// The built package, as a program imports it.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";

const dist = new URL("../dist/", import.meta.url);

test("each entry that needs no other package can be imported in Node", async () => {
  const entries = readdirSync(dist).filter((name) => name.endsWith(".js") && name !== "react.js");
  for (const name of entries) {
    assert.notDeepEqual(Object.keys(await import(new URL(name, dist))), [], name);
  }
});
