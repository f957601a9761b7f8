// For random records and filters, the device chooses the same records as a real node.
import assert from "node:assert/strict";
import fs from "node:fs";
import { before, test } from "node:test";
import { fileURLToPath } from "node:url";
import { collection, start, tool, user } from "./harness.mjs";

const fc = tool("fast-check");
const seed = Number(process.env.SEED ?? 1);
const rounds = process.env.FULL ? 200 : 4;

/** Builds src/where.ts, which the package does not export. `change` can plant a fault in it. */
async function build(change = (source) => source) {
  const resolveDir = fileURLToPath(new URL("../src", import.meta.url));
  const contents = change(fs.readFileSync(`${resolveDir}/where.ts`, "utf8"));
  const stdin = { contents, resolveDir, loader: "ts" };
  const built = await tool("esbuild").build({ stdin, bundle: true, format: "esm", write: false });
  return (await import(`data:text/javascript,${encodeURIComponent(built.outputFiles[0].text)}`))
    .filterOf;
}

// Few names and values, so that filters often match. Each of them is a trap.
const names = [
  ...["a", "b", "a.b", "a.b.a", "b.a", "a.", "0", "length", "constructor", "__proto__", "_sort"],
  ...["due-day", " a", "a,b", "नाम", "é", '"a"', "a\\", "a&b=%+", "any", "all", "any_a", "in_a"],
  ...["eq_a", "search", "words", "deleted", "id.a", "last_modified.a"],
];
const scalar = fc.constantFrom(
  ...[null, true, false, 0, -0, 1, -1, 1.5, 10, 1e-7, 1e21, 2 ** 53 - 1],
  ...["", "a", "A", "ab", "1", "true", "null", "a,b", '"a"', "[1]", " ", "&%+;#", "\\u0000", "\n"],
  ...["é", "\uffff", "😀", "😁"],
);
const objects = (keys, values, maxLength) =>
  fc.array(fc.tuple(keys, values), { maxLength }).map(Object.fromEntries);
const { value } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 3, depthSize: "small" },
    scalar,
    fc.array(tie("value"), { maxLength: 3 }),
    objects(fc.constantFrom("a", "b", "a.b", "b.a", "aa", "é", "", "__proto__"), tie("value"), 2),
  ),
}));
const name = fc.oneof(fc.constantFrom("a", "b"), fc.constantFrom(...names));
const data = objects(name, value, 6);

const partsOf = (value) =>
  typeof value === "object" && value ? [value, ...Object.values(value).flatMap(partsOf)] : [value];

const isScalar = (value) => typeof value !== "object" || value === null;

/** Filters whose values are mostly those of the records, or parts of them. */
function filters(records) {
  const of = (field) => records.flatMap((r) => (Object.hasOwn(r, field) ? [r[field]] : []));
  const parts = (field) => of(field).flatMap(partsOf);
  const drawn = (field) =>
    fc.oneof(scalar, fc.constantFrom(null, ...parts(field).filter(isScalar)));
  const member = (field, one, operators) => {
    const some = fc.array(one, { maxLength: 3 });
    const arrays = parts(field).filter((part) => Array.isArray(part) && part.every(isScalar));
    const equal = operators ? one : fc.oneof(one, one, some, fc.constantFrom([], ...arrays));
    const all = { in: some, not: equal, min: one, max: one, contains: equal };
    const operator = fc.constantFrom(...(operators ?? Object.keys(all)));
    const pair = operator.chain((name) => fc.tuple(fc.constant(name), all[name]));
    const several = fc.array(pair, { minLength: 1, maxLength: 2 }).map(Object.fromEntries);
    return fc.tuple(fc.constant(field), fc.oneof(equal, several, several));
  };
  const ids = fc.constantFrom("", "r", ...of("id"));
  const times = fc.constantFrom(0, ...of("last_modified").flatMap((time) => [time, time + 0.5]));
  const members = fc.oneof(
    { weight: 10, arbitrary: fc.oneof(...["a", "b"].map((field) => member(field, drawn(field)))) },
    {
      weight: 10,
      arbitrary: fc.oneof(
        ...[...names, "a.0", "a.length", "a.a.b"].map((f) => member(f, drawn(f))),
      ),
    },
    { weight: 1, arbitrary: member("id", ids, ["in", "not", "min", "max"]) },
    { weight: 1, arbitrary: member("last_modified", times, ["not", "min", "max"]) },
  );
  return fc
    .oneof(fc.tuple(members), fc.tuple(members), fc.tuple(members, members))
    .map(Object.fromEntries);
}

let node, alice, filterOf;
before(async () => {
  node = await start();
  [alice, filterOf] = await Promise.all([user("alice"), build()]);
});

const idsOf = (records) => records.map(({ id }) => id).sort();

/** Creates a collection with random records. Some have indexes, which must not change an answer. */
async function randomCollection(round) {
  // CI's seeds have 48 bits. Beyond 53, the round would be lost and all collections be equal.
  const drawn = await fc.sample(data, { seed: (seed % 2 ** 21) * 1000 + round, numRuns: 75 });
  const ids = ["1", "true", ...drawn.slice(2).map((_, i) => `r${i}`)];
  const tasks = await collection(alice);
  const indexes = {
    words: { text: ["a"] },
    by_a: { fields: ["a", "b"] },
    nested: { fields: ["a.b"] },
    tags: { fields: ["b"], each: true },
  };
  if (round % 2) await tasks.api("PATCH", "", { data: { quinto: { indexes } } });
  await tasks.fill(Object.fromEntries(ids.map((id, i) => [id, drawn[i]])));
  const records = (await tasks.api("GET", "/records")).data;
  assert.equal(records.length, ids.length);
  const get = async (query) => idsOf((await tasks.api("GET", `/records?${query}`)).data);
  return { tasks, records, get };
}

/** The property. It rejects with the smallest filter about which the two disagree. */
function agree(filterOf, { records, get }, options, worthAsking = () => true) {
  const property = fc.asyncProperty(filters(records), async (where) => {
    if (!worthAsking(where, records)) return;
    const { query, matches } = filterOf(where);
    assert.deepEqual(idsOf(records.filter(matches)), await get(query));
  });
  return fc.assert(property, options);
}

test("the device chooses the same records as a GET", async () => {
  for (let round = 0; round < rounds; round++) {
    await agree(filterOf, await randomCollection(round), { seed: seed + round, numRuns: 300 });
  }
});

/**
 * Opens an event stream. `read(event)` waits for an event, and returns the ids that it then shows.
 * `read(event, wanted)` also returns as soon as these are the wanted ones.
 */
async function stream(uri, query) {
  const headers = { Accept: "text/event-stream", Authorization: `Bearer ${alice.token}` };
  const answer = await fetch(`${node.url}/v1${uri}/records?_snapshot=true&${query}`, {
    headers,
    signal: AbortSignal.timeout((process.env.PATIENCE ?? 90) * 1000),
  });
  assert.equal(answer.status, 200);
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
  const ids = new Set();
  let text = "";
  async function read(last, wanted) {
    for (;;) {
      if (wanted?.length === ids.size && wanted.every((id) => ids.has(id))) return wanted;
      const [block, event] = /^[^]*?^event: (.*)$[^]*?\n\n/m.exec(text) ?? [];
      if (!block) {
        const { value, done } = await reader.read();
        assert.ok(!done, `the stream ended before ${last}`);
        text += value;
        continue;
      }
      text = text.slice(block.length);
      const { action, data } = JSON.parse(/^data: (.*)/m.exec(block)[1]);
      if (action === "leave" || action === "delete") ids.delete(data.id);
      else if (action) ids.add(data.id);
      if (event === last) return [...ids].sort();
    }
  }
  return { read, close: () => reader.cancel() };
}

test("the device chooses the same records as a stream, also while they change", async () => {
  for (let round = 0; round < rounds / 2; round++) {
    const { tasks, records } = await randomCollection(round);
    const wheres = await fc.sample(filters(records), { seed: seed + round, numRuns: 40 });
    const streams = await Promise.all(
      wheres.map((where) => stream(tasks.uri, filterOf(where).query)),
    );
    const compare = async (records, last) => {
      for (const [i, where] of wheres.entries()) {
        const chosen = idsOf(records.filter(filterOf(where).matches));
        assert.deepEqual(await streams[i].read(last), chosen, JSON.stringify(where));
      }
    };
    // A stream that lags when its collection is deleted ends without the last changes.
    const catchUp = async () => {
      const { data } = await tasks.api("GET", "/records");
      for (const [i, where] of wheres.entries()) {
        const reading = streams[i].read("end", idsOf(data.filter(filterOf(where).matches)));
        await assert.doesNotReject(reading, JSON.stringify(where));
      }
      return data;
    };
    await compare(records, "ready");
    // Each record gets the fields of another one.
    await tasks.fill(
      Object.fromEntries(
        records.map(({ id }, i) => {
          const { id: _, last_modified, ...fields } = records.at(i - 1);
          return [id, fields];
        }),
      ),
    );
    await catchUp();
    await tasks.remove("r0");
    const changed = await catchUp();
    await tasks.api("DELETE", ""); // ends the streams
    await compare(changed, "end");
    await Promise.all(streams.map(({ close }) => close()));
  }
});

/** Each is a text in src/where.ts, and what takes its place. */
const faults = {
  "strings are compared as UTF-16": [/codePointAt/g, "charCodeAt"],
  "numbers come before strings": ['"string", "number"', '"number", "string"'],
  "a missing field is null": ["value === null ?", "value == null ?"],
  "min leaves out the bound": [">= 0", "> 0"],
  "arrays are never equal": ["=> same(found, value)", "=> found === value"],
  "not needs the field": ["!same(found, value)", "found !== undefined && !same(found, value)"],
  "a name leads into arrays and prototypes": [
    "path.reduce(member,",
    "path.reduce((v, key) => v?.[key],",
  ],
  "keys cannot have dots": ["let steps = path.length", "let steps = 0"],
  "contains needs only one element": ["values.every(", "values.some("],
  "contains looks into strings": ["Array.isArray(found) &&", "!!found?.includes &&"],
  "in converts types": ["set.has(found)", "set.has(found) || set.has(JSON.stringify(found))"],
  "names are not quoted": ["${quoted(field)}", "${field}"],
  "contains_any_ is not noticed": ["(?!any_)", ""],
};

test("planted faults are found", async () => {
  const collections = await Promise.all([0, 1, 2].map(randomCollection));
  for (const [fault, [right, wrong]] of Object.entries(faults)) {
    const faulty = await build((source) => {
      assert.notEqual(source.replace(right, wrong), source, `cannot plant: ${fault}`);
      return source.replace(right, wrong);
    });
    // Only where it differs from the sound filter is the server asked, which saves most requests.
    const differs = (where, records) => {
      const [a, b] = [filterOf(where), faulty(where)];
      return records.some((r) => a.matches(r) !== b.matches(r)) || a.query !== b.query;
    };
    const search = async () => {
      for (const [i, each] of collections.entries()) {
        await agree(faulty, each, { seed: seed + i, numRuns: 20_000, endOnFailure: true }, differs);
      }
    };
    await assert.rejects(search, /Property failed/, fault);
  }
});

test("what the server would read otherwise is refused", () => {
  const circle = [];
  circle.push(circle);
  const values = [
    ...[undefined, NaN, Infinity, new Date(), 1n, () => {}, Symbol(), new Map(), /a/, 2 ** 53],
    ...["\ud83d", [undefined], Array(1), [{ a: 1 }], [[1]], circle],
  ];
  const wrong = [
    ...values.flatMap((a) => [a, { in: [a] }, { not: a }, { min: a }, { contains: a }]),
    ...[{}, { gt: 1 }, { eq: 1 }, { bug: true }, { min: 1, constructor: 1 }, { not: { in: [1] } }],
    ...[{ in: "a" }, { min: [1] }, { in: new Set() }, "a".repeat(8000)],
  ].map((a) => ({ a }));
  wrong.push(null, [], "a=1", new Map(), { "": 1 }, { "\udc00": 1 }, { pending: true });
  wrong.push({ id: 1 }, { id: { in: [1] } });
  wrong.push({ last_modified: "1" });
  for (const [i, where] of wrong.entries()) {
    assert.throws(() => filterOf(where), { status: 400, errno: 107 }, `number ${i}`);
  }
});

test("the server takes the longest filters that the device takes, and refuses what is beyond its limits", async () => {
  const tasks = await collection(alice);
  const longest = (make) => {
    let n = 0;
    for (let step = 4096; step >= 1; step /= 2) {
      try {
        filterOf(make(n + step));
        n += step;
      } catch {} // too large
    }
    return filterOf(make(n)).query;
  };
  for (const letters of ["*", "(", "~", " ", "😀"]) {
    const query = longest((n) => ({ a: letters.repeat(n) }));
    const { read, close } = await stream(tasks.uri, query);
    assert.deepEqual(await read("ready"), []);
    await close();
  }
  const many = Object.fromEntries(Array.from({ length: 51 }, (_, i) => [i, 1]));
  const beyond = [
    many,
    { a: "\0" },
    { a: { contains: [...Array(101).keys()] } },
    { id: { contains: "a" } },
  ];
  for (const where of [...beyond, { last_modified: { in: [1] } }, { last_modified: -1 }]) {
    await assert.rejects(tasks.api("GET", `/records?${filterOf(where).query}`), { status: 400 });
  }
  // Each key that can be stored can be named.
  await tasks.api("GET", `/records?${filterOf({ "\0": 1 }).query}`);
});

test("equal filters have equal texts", () => {
  const one = filterOf({ a: { in: [2, 1, 1], not: 3 }, b: { contains: 0 } });
  const other = filterOf({ b: { contains: [-0] }, a: { not: 3, in: [1, 2] } });
  assert.equal(one.query, other.query);
  assert.equal(filterOf({}).query, "");
});
