// Many records at once: edits and deletes.
import { violations } from "../harness/axe.mjs";
import { User } from "./user.mjs";

/** Selects all records of the list with the keyboard. */
async function selectAll({ page }, name) {
  await page.locator(".table tbody tr[aria-selected]").first().waitFor();
  await page.locator(".table table").focus();
  await page.keyboard.press("Control+a");
  await page.getByRole("button", { name, exact: true }).click();
}

/** Fills in the dialog of a bulk edit that sets a number, and shows the preview. */
async function setTotal({ page }, value) {
  await page.getByRole("button", { name: "Edit…" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Field", { exact: true }).fill("total");
  await dialog.getByLabel("Value", { exact: true }).fill(value);
  await dialog.getByRole("button", { name: "Preview" }).click();
  return dialog;
}

/** Holds batches until the returned function is called. */
async function hold({ page }) {
  let release;
  const held = new Promise((resolve) => (release = resolve));
  await page.route("**/v1/batch", async (route) => {
    await held;
    await route.continue();
  });
  return release;
}

const totals = async (server, records) => (await server.json(`${records}?_fields=total&_limit=5000`)).data;

export default [
  {
    name: "2,000 records are edited: stopped, continued, without the 10 that others change meanwhile, and undone",
    async run(user, server) {
      const records = await server.orders("bulk", 2000);
      const { page } = user;
      await user.visit("#/data/bulk/orders");
      await selectAll(user, "Select all 2,000");
      const dialog = await setTotal(user, "7");
      await dialog.getByText("2,000 records will change.").waitFor();
      if ((await dialog.locator(".diff").count()) !== 5) throw new Error("the preview does not have five changes");
      const others = Array.from({ length: 10 }, (_, i) => ({ path: `${records}/o${i * 100}`, body: { data: { number: "theirs" } } }));
      await server.api("POST", "/batch", { defaults: { method: "PATCH" }, requests: others });
      const release = await hold(user);
      await dialog.getByRole("button", { name: "Change 2,000 records" }).click();
      await dialog.getByRole("button", { name: "Stop" }).click();
      release();
      await user.sees("Stopped. You can go on");
      const some = (await totals(server, records)).filter(({ total }) => total === 7).length;
      if (!some || some > 25) throw new Error(`${some} records are changed after one batch`);
      await dialog.getByRole("button", { name: "Continue" }).click();
      await dialog.getByText("1,990 records changed.").waitFor();
      await dialog.getByText("10 records were skipped:").waitFor();
      await dialog.getByText("Somebody else has just changed it.").first().waitFor();
      const left = (await totals(server, records)).filter(({ total }) => total !== 7).map(({ id }) => id);
      if (left.length !== 10 || left.some((id) => !id.endsWith("00") && id !== "o0")) throw new Error(`not changed: ${left}`);
      await dialog.getByRole("button", { name: "Close" }).last().click();
      await server.api("PATCH", `${records}/o1`, { data: { number: "later" } });
      await user.undo("1,990 records changed.");
      await user.message("1,990 records put back.").waitFor();
      const wrong = (await totals(server, records)).filter(({ id, total }) => total !== Number(id.slice(1)) + 0.5);
      if (wrong.length) throw new Error(`not put back: ${JSON.stringify(wrong.slice(0, 5))}`);
      if ((await server.json(`${records}/o1`)).data.number !== "later") throw new Error("the undo took back what others did");
      await page.getByRole("button", { name: "Clear the selection" }).click();
    },
  },
  {
    name: "a few records are edited together or not at all",
    small: true,
    async run(user, server) {
      const records = await server.orders("few", 3);
      await user.visit("#/data/few/orders");
      await user.page.getByRole("checkbox", { name: "Select all" }).check();
      const dialog = await setTotal(user, "7");
      await dialog.getByText("3 records will change.").waitFor();
      await server.api("PATCH", `${records}/o1`, { data: { number: "theirs" } });
      await dialog.getByRole("button", { name: "Change 3 records" }).click();
      await dialog.getByText("Nothing was changed").waitFor();
      if ((await totals(server, records)).some(({ total }) => total === 7)) throw new Error("some were changed");
      await dialog.getByRole("button", { name: "Close" }).last().click();
      const again = await setTotal(user, "8");
      await again.getByRole("button", { name: "Change 3 records" }).click();
      await user.message("3 records changed.").waitFor();
      await user.page.locator(".table tbody").getByText("8", { exact: true }).first().waitFor();
    },
  },
  {
    name: "all that match a filter are deleted, and come back with their permissions",
    async run(user, server) {
      const records = await server.orders("purge", 300);
      await server.api("PATCH", `${records}/o1`, { permissions: { read: ["account:bob"] } });
      await user.visit("#/data/purge/orders?q=status%3Dpaid");
      await user.sees("100 records");
      await user.page.getByRole("checkbox", { name: "Select all" }).check();
      await user.page.getByRole("checkbox", { name: "Select o298", exact: true }).uncheck();
      await user.page.getByRole("region", { name: "Selected records" }).getByRole("button", { name: "Delete" }).click();
      const dialog = user.page.getByRole("dialog");
      await dialog.getByText("Delete 99 records?").waitFor();
      await dialog.getByRole("button", { name: "Delete" }).click();
      await user.message("99 records deleted.").waitFor();
      await user.sees("1 record");
      await user.undo("99 records deleted.");
      await user.message("99 records put back.").waitFor();
      await server.api("GET", `${records}/o1`, undefined, { user: "bob" });
      const total = (await server.api("HEAD", records)).headers.get("total-objects");
      if (total !== "300") throw new Error(`${total} records`);
    },
  },
  ...Object.entries({ light: 1280, dark: 360 }).map(([colorScheme, width]) => ({
    name: `the dialogs for many records are accessible, ${colorScheme}, ${width} px`,
    async run({ patience }, server, browser) {
      await server.orders("seen", 40);
      const user = await User.open(browser, server, patience, { viewport: { width, height: 800 }, colorScheme });
      const problems = [];
      const look = async (what) => problems.push(...(await violations(user.page)).map((problem) => `${what}: ${problem}`));
      try {
        await user.visit("#/data/seen/orders");
        await user.page.getByRole("checkbox", { name: "Select all" }).check();
        await user.page.getByRole("button", { name: "Edit…" }).click();
        const dialog = user.page.getByRole("dialog");
        await dialog.getByLabel("Field", { exact: true }).fill("total");
        await dialog.getByLabel("Value", { exact: true }).fill("3");
        await look("edit");
        await dialog.getByRole("button", { name: "Preview" }).click();
        await dialog.getByText("40 records will change.").waitFor();
        await look("preview");
        const release = await hold(user);
        await dialog.getByRole("button", { name: "Change 40 records" }).click();
        await dialog.getByRole("button", { name: "Stop" }).waitFor();
        await look("progress");
        release();
        await user.message("40 records changed.").waitFor();
        await user.page.getByRole("button", { name: "More actions for this list" }).click();
        await user.page.getByRole("menuitem", { name: "Import…" }).click();
        await dialog.getByLabel("Or paste the records here").fill('{"number":"a","more":1}\n{"total":"x"}');
        await look("import");
        await dialog.getByRole("button", { name: "Check" }).click();
        await dialog.getByText("cannot be imported").waitFor();
        await look("check");
        await user.page.keyboard.press("Escape");
        await user.page.locator(".table table").focus();
        await user.page.keyboard.press("ArrowDown");
        await user.page.keyboard.press("e");
        await user.page.getByRole("dialog", { name: "Edit Order number" }).getByRole("textbox").waitFor();
        await look("cell");
      } finally {
        await user.close();
      }
      if (problems.length) throw new Error(problems.join("\n"));
    },
  })),
];
