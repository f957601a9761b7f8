// The storage in IndexedDB, against the one in memory.
import assert from "node:assert/strict";
import { test } from "node:test";
import { indexedDBStorage, memoryStorage } from "../dist/quinto.min.js";
import { tool } from "./harness.mjs";

tool("fake-indexeddb/auto");

test("large values are stored in pieces that Chrome does not keep as files", async (t) => {
  const put = t.mock.method(IDBObjectStore.prototype, "put");
  const text = (length) => "a\u{1f600}b€".repeat(length).slice(0, length);
  const bytes = Uint8Array.from({ length: 400_000 }, (_, i) => i % 251);
  const writes = [
    {
      put: [
        ["a", text(400_000)],
        ["a0", ""],
        ["b", bytes],
        ["c", text(30_000)],
        ["d", text(60_001)],
      ],
    },
    {
      put: [
        ["a", text(70_000)],
        ["c", text(90_000)],
        ["d", "short"],
      ],
    },
    {
      remove: [
        ["a", "a\x01"],
        ["c", "d"],
      ],
    },
  ];
  const both = [indexedDBStorage("pieces"), memoryStorage()];
  for (const [i, changes] of writes.entries()) {
    for (const storage of both)
      await storage.write({ put: [], remove: [], ...changes }, `${i || ""}`, `${i + 1}`);
    for (const limit of [1, 2, 3, 100]) {
      const ranges = [
        ["", "z"],
        ["a\x01", "z"],
        ["b", "b\x01"],
        ["x", "z"],
      ];
      assert.deepEqual(...(await Promise.all(both.map((storage) => storage.read(ranges, limit)))));
    }
  }
  for (const {
    arguments: [value],
  } of put.mock.calls) {
    const [piece] = [value].flat();
    assert.ok((piece.buffer?.byteLength ?? 2 * piece.length) < 64_000);
  }
});

test("a database that did not open on a full disk is opened again", async (t) => {
  const full = t.mock.method(indexedDB, "open", () => {
    throw new DOMException("Encountered full disk", "QuotaExceededError");
  });
  const storage = indexedDBStorage("full");
  await assert.rejects(storage.read([["a", "b"]], 1));
  full.mock.restore();
  assert.deepEqual(await storage.read([["a", "b"]], 1), [[]]);
});
