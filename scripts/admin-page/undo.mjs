// The history of many records: what one user did is undone, and a collection is shown as it was.
import { violations } from "../harness/axe.mjs";
import { User } from "./user.mjs";

/** Sends many requests as a user. */
async function many(server, user, method, requests) {
  for (let i = 0; i < requests.length; i += 25) {
    const { responses } = await (await server.api("POST", "/batch", { defaults: { method }, requests: requests.slice(i, i + 25) }, { user })).json();
    const failed = responses.find(({ status }) => status >= 400);
    if (failed) throw new Error(JSON.stringify(failed));
  }
}

const some = (n, make, from = 0) => Array.from({ length: n }, (_, i) => make(i + from));
const all = async (server, records) => new Map((await server.json(`${records}?_limit=5000`)).data.map((record) => [record.id, record]));

/** Creates records of alice that bob can change. */
async function shared(server, bucket, n) {
  const records = await server.orders(bucket, n);
  await server.api("PATCH", `/buckets/${bucket}`, { permissions: { write: ["account:bob"] } });
  return records;
}

/** Opens the preview of what bob did since yesterday. */
async function preview({ page }) {
  await page.getByRole("button", { name: "Undo what somebody did…" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Who").fill("bob");
  await dialog.getByLabel("From").fill(new Date(Date.now() - 2 * 86_400_000).toISOString().slice(0, 16));
  await dialog.getByRole("button", { name: "Preview" }).click();
  return dialog;
}

/** The longest time in ms for which the page did not react since it was opened. */
const watch = (page) =>
  page.addInitScript(() => {
    globalThis.longest = 0;
    new PerformanceObserver((list) => {
      for (const { duration } of list.getEntries()) globalThis.longest = Math.max(globalThis.longest, duration);
    }).observe({ type: "longtask" });
  });

export default [
  {
    name: "2,000 changes of one user are undone, without what others have changed since",
    async run(user, server) {
      const records = await shared(server, "undo", 1990);
      const before = await all(server, records);
      await many(server, "bob", "PATCH", some(1980, (i) => ({ path: `${records}/o${i}`, body: { data: { total: -1, note: "bob" } } })));
      await many(server, "bob", "DELETE", some(10, (i) => ({ path: `${records}/o${i}` }), 1980));
      await many(server, "bob", "PUT", some(10, (i) => ({ path: `${records}/new${i}`, body: { data: { number: "new" } } })));
      await many(server, "alice", "PATCH", some(10, (i) => ({ path: `${records}/o${i}`, body: { data: { total: 7 } } })));
      await many(server, "alice", "PATCH", [{ path: `${records}/new0`, body: { data: { number: "kept" } } }]);
      await watch(user.page);
      await user.visit("#/data/undo/orders/-/history");
      const dialog = await preview(user);
      await dialog.getByText("1,999 will be put back as before.").waitFor();
      await dialog.getByText("11 will keep changes").waitFor();
      await dialog.getByText("Changed since by alice, so this stays: total.").first().waitFor();
      await server.api("PATCH", `${records}/o20`, { data: { status: "paid" } });
      await dialog.getByRole("button", { name: "Put 1,999 back" }).click();
      await dialog.getByText("1,998 put back as before.").waitFor();
      await dialog.getByText("Somebody else has just changed it.").waitFor();
      await dialog.getByRole("button", { name: "Close" }).last().click();
      const now = await all(server, records);
      const strip = ({ last_modified: _, schema: __, ...data }) => JSON.stringify(Object.entries(data).sort());
      for (const [id, record] of before) {
        const number = Number(id.slice(1));
        const wanted = number < 10 ? { ...record, total: 7 } : record;
        if (number !== 20 && strip(now.get(id) ?? {}) !== strip(wanted)) throw new Error(`${id}: ${JSON.stringify([now.get(id), wanted])}`);
      }
      if (now.size !== 1991 || now.get("new0").number !== "kept") throw new Error(`${now.size} records`);
      const longest = await user.page.evaluate(() => globalThis.longest);
      console.log(`  the page did not react for at most ${Math.round(longest)} ms`);
      await user.undo("1,998 put back as before.");
      await user.message("1,998 records put back.").waitFor();
      if ((await all(server, records)).get("o30").total !== -1) throw new Error("the undo is not undone");
    },
  },
  {
    name: "the history of a record undoes what one user did, with the permissions",
    small: true,
    async run(user, server) {
      const records = await shared(server, "undoone", 1);
      await server.api("PATCH", `${records}/o0`, { data: { total: 9 }, permissions: { read: ["system.Everyone"] } }, { user: "bob" });
      await server.api("PATCH", `${records}/o0`, { data: { status: "shipped" } });
      await user.visit("#/data/undoone/orders/o0?tab=history");
      const dialog = await preview(user);
      await dialog.getByText("everybody can read").waitFor();
      await dialog.getByRole("button", { name: "Put 1 back" }).click();
      await user.message("1 put back as before.").waitFor();
      const { data, permissions } = await server.json(`${records}/o0`);
      if (data.total !== 0.5 || data.status !== "shipped" || permissions.read || permissions.write.includes("account:bob"))
        throw new Error(JSON.stringify({ data, permissions }));
    },
  },
  {
    name: "the history of a bucket undoes deleted collections and new groups, but deletes no collection",
    async run(user, server) {
      const records = await shared(server, "undoall", 2);
      await server.api("PUT", "/buckets/undoall/groups/friends", { data: { members: ["account:eve"] } }, { user: "bob" });
      await server.api("PUT", "/buckets/undoall/collections/more", undefined, { user: "bob" });
      await server.api("PATCH", `${records}/o1`, { data: { total: 9 } }, { user: "bob" });
      await server.api("DELETE", "/buckets/undoall/collections/orders", undefined, { user: "bob" });
      await user.visit("#/data/undoall/-/history");
      const dialog = await preview(user);
      await dialog.getByText("It can hold what others have made.").waitFor();
      await dialog.getByRole("button", { name: "Put 3 back" }).click();
      await dialog.getByText("2 put back as before.").waitFor();
      await dialog.getByText("Somebody has deleted it.").waitFor(); // the record went with its collection
      await server.api("GET", "/buckets/undoall/groups/friends", undefined, { status: 404 });
      await server.api("GET", "/buckets/undoall/collections/more");
      const { data } = await server.json("/buckets/undoall/collections/orders");
      if (!data.schema) throw new Error("the collection came back without its schema");
    },
  },
  {
    name: "a collection is shown as it was, and records come back with their permissions",
    async run(user, server) {
      const records = await shared(server, "past", 40);
      await server.api("PATCH", `${records}/o1`, { permissions: { read: ["account:carol"] } });
      const { data } = await server.json("/buckets/past/history?_limit=1");
      const at = data[0].last_modified; // of the change of permissions, which leaves the record's own time as it is
      await user.until("the next change has a later time", () => Date.now() > at + 1);
      await many(server, "bob", "DELETE", some(10, (i) => ({ path: `${records}/o${i}` })));
      await many(server, "bob", "PATCH", some(5, (i) => ({ path: `${records}/o${i}`, body: { data: { total: -1 } } }), 10));
      await many(server, "bob", "PUT", some(2, (i) => ({ path: `${records}/new${i}`, body: { data: { number: "new" } } })));
      await user.visit(`#/data/past/orders/-/history?at=${at}`);
      const { page } = user;
      for (const tab of ["As it was (40)", "Changed since (5)", "Deleted since (10)", "Added since (2)"]) await user.sees(tab);
      await page.getByRole("link", { name: "Changed since" }).click();
      await page.getByRole("link", { name: "SO-12" }).click();
      const dialog = page.getByRole("dialog");
      await dialog.locator("ins").getByText("-1").waitFor();
      await dialog.getByRole("button", { name: "Bring back…" }).click();
      await dialog.getByRole("button", { name: "Put 1 back" }).click();
      await user.message("1 put back as before.").waitFor();
      await user.sees("Changed since (4)");
      await page.getByRole("link", { name: "As it was" }).click();
      await page.getByRole("button", { name: "Bring all back…" }).click();
      await dialog.getByText("14 records will be as before.").waitFor();
      await dialog.getByRole("button", { name: "Put 14 back" }).click();
      await user.message("14 put back as before.").waitFor();
      await server.api("GET", `${records}/o1`, undefined, { user: "carol" });
      await page.getByRole("link", { name: "Added since" }).click();
      await page.getByRole("button", { name: "Delete all…" }).click();
      await dialog.getByText("2 records will be deleted.").waitFor();
      await dialog.getByRole("button", { name: "Delete", exact: true }).click();
      await user.message("2 records deleted.").waitFor();
      await user.sees("Added since (0)");
      const now = await all(server, records);
      const wrong = [...now.values()].filter(({ id, total }) => total !== Number(id.slice(1)) + 0.5);
      if (now.size !== 40 || wrong.length) throw new Error(JSON.stringify([now.size, wrong]));
    },
  },
  ...Object.entries({ light: 1280, dark: 360 }).map(([colorScheme, width]) => ({
    name: `undoing and the past are accessible, ${colorScheme}, ${width} px`,
    async run(_, server, browser) {
      const records = await shared(server, "undoaxe", 3);
      const at = (await server.json(`${records}/o2`)).data.last_modified;
      await server.api("PATCH", `${records}/o1`, { data: { total: 9 } }, { user: "bob" });
      await server.api("PATCH", `${records}/o0`, { data: { total: 9 } }, { user: "bob" });
      await server.api("PATCH", `${records}/o0`, { data: { total: 8 } });
      const user = await User.open(browser, server, 60_000, { viewport: { width, height: 800 }, colorScheme });
      const problems = [];
      const look = async (what) => {
        for (const problem of await violations(user.page)) problems.push(`${what}: ${problem}`);
        const wide = await user.page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
        if (wide > 0) problems.push(`${what}: ${wide} px too wide`);
      };
      try {
        await user.visit("#/data/undoaxe/-/history");
        await user.page.getByRole("button", { name: "As it was on…" }).click();
        const dialog = user.page.getByRole("dialog");
        await look("date");
        await dialog.getByLabel("Collection").fill("orders");
        await dialog.getByRole("button", { name: "Show" }).click();
        await user.sees("As it was (");
        await user.visit("#/data/undoaxe/-/history");
        await preview(user);
        await dialog.getByText("1 will keep changes").waitFor();
        await look("preview");
        await user.page.keyboard.press("Escape");
        await user.visit(`#/data/undoaxe/orders/-/history?at=${at}&show=changed`);
        await user.sees("SO-1");
        await look("past");
        await user.page.getByRole("button", { name: "Bring all back…" }).click();
        await dialog.getByText("2 records will be as before.").waitFor();
        await look("back");
        await user.page.keyboard.press("Escape");
        await user.visit(`#/data/undoaxe/orders/-/history?at=${at}&record=o1`);
        await dialog.getByText("This has changed since then:").waitFor();
        await look("record");
      } finally {
        await user.close();
      }
      if (problems.length) throw new Error(problems.join("\n"));
    },
  })),
];
