// What users do in the table itself: cells, columns, views, dates.
import { isFirefox } from "../harness/browsers.mjs";

export default [
  {
    name: "a cell is edited in the table, with the keyboard and with a double click",
    small: true,
    async run(user, server) {
      const records = await server.orders("cells", 2);
      const { page } = user;
      await user.visit("#/data/cells/orders");
      const editor = page.locator(".cell-editor");
      await page.locator(".table tbody").getByText("SO-1").waitFor();
      await page.locator(".table table").focus();
      for (const key of ["ArrowDown", "ArrowRight", "ArrowRight", "ArrowRight", "e"]) await page.keyboard.press(key);
      await editor.getByLabel("Total").fill("99");
      await server.api("PATCH", `${records}/o1`, { data: { number: "theirs" } });
      await page.keyboard.press("Enter");
      await user.message("Saved.").waitFor();
      const { data } = await server.json(`${records}/o1`);
      if (data.total !== 99 || data.number !== "theirs") throw new Error(JSON.stringify(data));
      const cell = page.locator(".table tbody").getByText("new", { exact: true });
      if (isFirefox(page.context().browser())) {
        await cell.click(); // Playwright's double click is two single ones there
        await cell.dispatchEvent("dblclick");
      } else await cell.dblclick();
      await editor.getByLabel("Status").selectOption("shipped");
      await page.keyboard.press("Enter");
      await user.until("it is saved", async () => (await server.json(`${records}/o0`)).data.status === "shipped");
      await editor.waitFor({ state: "detached" });
      await page.keyboard.press("e");
      await editor.getByRole("textbox").waitFor();
      await page.keyboard.press("Escape");
      await editor.waitFor({ state: "detached" });
    },
  },
  {
    name: "columns with blanks, commas and dots in their names are shown, sorted and filtered",
    small: true,
    async run(user, server) {
      const collection = "/buckets/names/collections/films";
      await server.api("PUT", "/buckets/names");
      await server.api("PUT", collection, { data: { displayFields: ["example.com", "Gross, US", "min_age"] } });
      for (const n of [2, 1, 3]) {
        await server.api("PUT", `${collection}/records/r${n}`, { data: { "example.com": `film${n}`, "Gross, US": n, min_age: n } });
      }
      const { page } = user;
      const films = async () => (await page.locator(".table tbody").innerText()).match(/film\d/g)?.join();
      const shows = (want) => user.until(`the table has ${want}`, async () => (await films()) === want);
      await user.visit("#/data/names/films");
      await shows("film3,film1,film2");
      await page.locator(".table thead").getByRole("button", { name: "Gross, US" }).click();
      await shows("film1,film2,film3");
      await page.getByRole("button", { name: "Filter", exact: true }).click();
      await page.getByLabel("Field", { exact: true }).fill("min_age");
      await page.getByLabel("Value", { exact: true }).fill("2");
      await page.keyboard.press("Enter");
      await shows("film2");
    },
  },
  {
    name: "a column with a line break in its name is filtered",
    async run(user, server) {
      await server.api("PUT", "/buckets/breaks");
      await server.api("PUT", "/buckets/breaks/collections/prices");
      for (const n of [1, 2]) await server.api("POST", "/buckets/breaks/collections/prices/records", { data: { "Price\n(EUR)": n } });
      const page = await user.visit("#/data/breaks/prices");
      await user.sees("2 records");
      await page.getByRole("button", { name: "Filter", exact: true }).click();
      await page.getByLabel("Field", { exact: true }).fill(await page.locator('datalist option[value^="Price"]').getAttribute("value"));
      await page.getByLabel("Value", { exact: true }).fill("2");
      await page.keyboard.press("Enter");
      await page.locator(".total").filter({ hasText: /(^|\D)1 record$/ }).waitFor();
    },
  },
  {
    name: "columns, their order and a view are saved for everybody",
    async run(user, server) {
      await server.orders("views", 6);
      const collection = "/buckets/views/collections/orders";
      await server.api("PATCH", collection, { data: { admin: { other: 1 } } });
      await server.api("PATCH", "/buckets/views", { permissions: { read: ["account:bob"] } });
      const { page } = user;
      await user.visit("#/data/views/orders?q=status%3Dpaid&sort=total");
      await page.getByRole("button", { name: "Columns" }).click();
      await page.getByRole("checkbox", { name: "Express" }).uncheck();
      await page.getByRole("button", { name: "Move total to the front" }).click();
      await page.getByRole("button", { name: "Save for everybody" }).click();
      await user.message("Everybody now sees these columns").waitFor();
      const { data } = await server.json(collection);
      if (data.displayFields.join() !== "number,total,status,address" || data.sort !== "total") throw new Error(JSON.stringify(data));
      await page.getByRole("button", { name: "Views" }).click();
      await page.getByLabel("Name of this view").fill("Paid ones");
      await page.getByLabel("For everybody who can see").check();
      await page.getByRole("button", { name: "Save", exact: true }).click();
      await user.message("Everybody now sees the view").waitFor();
      const { admin } = (await server.json(collection)).data;
      if (admin.other !== 1 || admin.views[0].filter !== "status=paid") throw new Error(JSON.stringify(admin));
      await page.getByRole("button", { name: "Signed in as" }).click();
      await page.getByRole("menuitem", { name: "Sign out" }).click();
      await page.getByLabel("Password").waitFor();
      await user.visit("#/data/views/orders", "bob");
      await user.sees("6 records");
      await page.getByRole("button", { name: "Views" }).click();
      await page.getByRole("link", { name: "Paid ones" }).click();
      await user.sees("2 records");
    },
  },
  {
    name: "hidden columns are counted, and all sections fit on a phone",
    async run(user, server) {
      await server.api("PUT", "/buckets/wide");
      await server.api("PUT", "/buckets/wide/collections/rows");
      await server.api("PUT", "/buckets/wide/collections/rows/records/r", { data: { a: 1, b: 2, c: 3, d: 4, e: 5, f: 6, g: 7 } });
      const page = await user.visit("#/data/wide/rows");
      await page.getByRole("button", { name: "Columns: 3 hidden" }).waitFor();
      for (const width of [390, 360]) {
        await page.setViewportSize({ width, height: 700 });
        const beyond = await page.locator("nav.sections").evaluate((bar) => bar.scrollWidth - bar.clientWidth);
        if (beyond > 0) throw new Error(`${beyond} px of the sections are cut off at ${width}`);
      }
    },
  },
  {
    name: "the address has the columns",
    async run(user, server) {
      await server.orders("linked", 1);
      const page = await user.visit("#/data/linked/orders?cols=total,address.city");
      await page.getByRole("columnheader", { name: "address.city" }).waitFor();
      await page.getByRole("button", { name: "Columns" }).click();
      await page.getByRole("dialog").getByLabel("Status", { exact: true }).click();
      await page.getByRole("columnheader", { name: "Status" }).waitFor();
      const hash = await page.evaluate(() => decodeURIComponent(location.hash));
      if (!hash.endsWith("cols=total,address.city,status")) throw new Error(hash);
    },
  },
  {
    name: "the list goes to a date, without the records that were deleted",
    async run(user, server) {
      const records = await server.orders("dates", 3);
      const old = Date.now() - 10 * 86_400_000;
      await server.api("PUT", `${records}/old`, { data: { number: "old", deleted: false, last_modified: old } });
      await server.api("PUT", `${records}/gone`, { data: { number: "gone", last_modified: old - 1 } });
      await server.api("DELETE", `${records}/gone?last_modified=${old + 1}`);
      const { page } = user;
      await user.visit("#/data/dates/orders");
      await user.sees("4 records");
      await page.getByRole("button", { name: "More actions for this list" }).click();
      await page.getByRole("menuitem", { name: "Go to a date…" }).click();
      const day = new Date(old + 86_400_000).toISOString().slice(0, 16);
      await page.getByLabel("Date and time").fill(day);
      await page.getByRole("dialog").getByRole("button", { name: "Open" }).click();
      await page.locator(".total").filter({ hasText: /(^|\D)1 record$/ }).waitFor();
      await page.locator(".dot.live").waitFor();
      await page.locator(".table tbody").getByText("old").waitFor();
      const rows = await page.locator(".table tbody tr[aria-selected]").count();
      if (rows !== 1) throw new Error(`${rows} rows`);
    },
  },
];
