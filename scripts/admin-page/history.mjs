export default [
  {
    name: "the history shows what changed, restores it, and brings back what was deleted",
    async run(user, server) {
      const records = await server.orders("histories", 2);
      await server.api("PATCH", `${records}/o0`, { data: { number: "second" } });
      await user.visit("#/data/histories/orders/o0?tab=history");
      await user.page.locator("del").getByText("SO-0").waitFor();
      await user.page.getByRole("button", { name: "Restore" }).click();
      await user.page.getByRole("button", { name: "Save", exact: true }).click();
      await user.until("the first version is back", async () => (await server.json(`${records}/o0`)).data.number === "SO-0");
      await server.api("DELETE", `${records}/o1`);
      await user.visit("#/data/histories/orders/-/history?deleted=true");
      await user.page.getByRole("button", { name: "Bring back" }).click();
      await user.message("It is back.").waitFor();
      if ((await server.json(`${records}/o1`)).data.number !== "SO-1") throw new Error("not as it was");
    },
  },
  {
    name: "a change is found by person and day, and undone alone",
    async run(user, server) {
      const records = await server.orders("culprit", 3);
      await server.api("PATCH", "/buckets/culprit", { permissions: { write: ["account:carol"] } });
      const { data: changed } = await (await server.api("PATCH", `${records}/o1`, { data: { total: 999 } }, { user: "carol" })).json();
      await server.api("PATCH", `${records}/o1`, { data: { status: "shipped" } });
      const page = await user.visit("#/data/culprit/orders/-/history?day=2020-01-01");
      await user.sees("No history");
      await page.getByLabel("Day").fill(new Date(changed.last_modified).toLocaleDateString("sv"));
      await page.getByLabel("Person").click();
      await page.keyboard.type("carol");
      await page.keyboard.press("Enter");
      await user.until("one change is left", async () => (await page.locator(".changes li").count()) === 1);
      await page.getByRole("link", { name: "SO-1" }).click();
      await page.locator(".versions li").filter({ hasText: "by carol" }).getByRole("button", { name: "Undo this change" }).click();
      await user.message("earlier values").waitFor();
      const { data } = await server.json(`${records}/o1`);
      if (data.total !== 1.5 || data.status !== "shipped") throw new Error(JSON.stringify(data));
    },
  },
];
