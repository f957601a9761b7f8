export default [
  {
    name: "a list is filtered, sorted, live, and deleted from with undo",
    small: true,
    async run(user, server) {
      const records = await server.orders("lists", 60);
      const { page } = user;
      await user.visit("#/data/lists/orders");
      await user.sees("60 records");
      const rows = page.locator(".table tbody");
      await page.getByRole("button", { name: "Filter" }).click();
      await page.getByRole("dialog").getByLabel("Field").fill("status");
      await page.getByRole("dialog").getByLabel("Value").selectOption("paid");
      await page.getByRole("dialog").getByRole("button", { name: "Apply" }).click();
      await user.sees("20 records");
      await page.getByRole("columnheader", { name: "Total" }).getByRole("button").click();
      await rows.getByText("SO-1", { exact: true }).waitFor();
      await page.locator(".dot.live").waitFor();
      await server.api("PUT", `${records}/fresh`, { data: { number: "fresh", status: "paid", total: 0 } });
      await page.getByRole("button", { name: /1 new or changed/ }).click();
      await rows.getByText("fresh", { exact: true }).waitFor();
      await server.api("PATCH", `${records}/fresh`, { data: { status: "new" } });
      await rows.getByText("fresh", { exact: true }).waitFor({ state: "detached" });
      await page.getByRole("button", { name: "Remove the condition on Status" }).click();
      await user.sees("61 records");
      for (const id of ["o0", "o1"]) await page.getByRole("checkbox", { name: `Select ${id}`, exact: true }).check();
      await page.getByRole("region", { name: "Selected records" }).getByRole("button", { name: "Delete" }).click();
      await user.sees("59 records");
      await user.undo("2 records deleted.");
      await user.until("both are back", async () => (await server.api("HEAD", records)).headers.get("total-objects") === "61");
    },
  },
  {
    name: "few rows of a long list are in the page, and all can be reached",
    async run(user, server) {
      await server.orders("long", 3000);
      await user.visit("#/data/long/orders");
      await user.sees("3,000 records");
      await user.page.locator(".table table").focus();
      await user.until("the last row is there", async () => {
        await user.page.keyboard.press("End");
        return user.page.locator(".table tbody").getByText("SO-0", { exact: true }).isVisible();
      });
      const rows = await user.page.locator(".table tbody tr").count();
      if (rows > 60) throw new Error(`${rows} rows are in the page`);
    },
  },
  {
    name: "an export has what a GET has",
    async run(user, server) {
      const records = await server.orders("exports", 130);
      await user.visit("#/data/exports/orders?q=status%3Dpaid");
      await user.page.getByRole("button", { name: "More actions for this list" }).click();
      await user.page.getByRole("menuitem", { name: "Export…" }).click();
      const [download] = await Promise.all([
        user.page.waitForEvent("download"),
        user.page.getByRole("dialog").getByRole("button", { name: "Export" }).click(),
      ]);
      const chunks = [];
      for await (const chunk of await download.createReadStream()) chunks.push(chunk);
      const got = Buffer.concat(chunks).toString().trim().split("\n").sort();
      const { data } = await server.json(`${records}?status=paid`);
      const want = data.map((record) => JSON.stringify(record)).sort();
      if (got.join() !== want.join()) throw new Error(`${got.length} lines, the first ${got[0]}, wanted ${want[0]}`);
    },
  },
  {
    name: "a record is found by its id, without its collection",
    async run(user, server) {
      await server.orders("finds", 30);
      await user.visit("#/");
      await user.page.keyboard.press("Control+k");
      await user.page.getByRole("combobox").fill("o29");
      await user.page.getByRole("option", { name: "o29 finds / orders" }).click();
      await user.page.getByLabel("Order number").waitFor();
    },
  },
];
