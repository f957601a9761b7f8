import assert from "node:assert/strict";
import { violations } from "../harness/axe.mjs";
import { until } from "../harness/until.mjs";

export default [
  {
    name: "rules begin with a template, are tried as somebody, and are saved",
    small: true,
    async run(user, server) {
      const records = await server.orders("ruled", 2);
      const collection = records.replace("/records", "");
      await server.api("PATCH", collection, { permissions: { "record:write": ["system.Authenticated"] } });
      await server.api("PATCH", `${records}/o1`, { data: { author: "account:ann" } });
      const page = await user.visit("#/data/ruled/orders/-/rules");
      await page.getByRole("button", { name: "Author and moderators" }).click();
      await page.getByLabel("Action").selectOption("Delete");
      await page.getByLabel("Id of the record").fill("o1");
      for (const [person, result] of [["ann", "Allowed."], ["ben", "Refused by rules.check.0: Only the author"]]) {
        await page.getByLabel("Person", { exact: true }).fill(person);
        await page.getByRole("button", { name: "Try", exact: true }).click();
        await user.sees(result);
      }
      assert.deepEqual(await violations(page), []);
      assert.equal((await server.json(collection)).data.quinto, undefined);
      await server.json(`${records}/o1`);
      await page.getByRole("button", { name: "Save the rules" }).click();
      await user.message("The rules are saved").waitFor();
      assert.match((await server.json(collection)).data.quinto.rules.check[0].if, /moderators/);
    },
  },
  {
    name: "a reference is a link, and has a picker",
    small: true,
    async run(user, server) {
      const put = (path, data) => server.api("PUT", `/buckets/linked${path}`, { data });
      await put("", {});
      await put("/collections/teas", {});
      await put("/collections/teas/records/t1", { title: "Sencha" });
      await put("/collections/teas/records/t2", { title: "Assam" });
      await put("/collections/cups", { displayFields: ["id", "tea"], quinto: { refs: { tea: { to: "teas", delete: "cascade" } } } });
      await put("/collections/cups/records/c1", { tea: "t1" });
      const page = await user.visit("#/data/linked/cups");
      const link = await page.getByRole("link", { name: "t1", exact: true }).getAttribute("href");
      assert.equal(link, "#/data/linked/teas/t1");
      await user.visit("#/data/linked/cups/c1");
      await page.getByRole("link", { name: "Open t1" }).click();
      await user.sees("Sencha");
      await user.visit("#/data/linked/cups/c1");
      const field = page.getByRole("combobox", { name: "tea" });
      await field.fill("assa");
      const offered = () => field.evaluate(({ list }) => [...list.options].map(({ value }) => value).join());
      await until("Assam is offered", async () => (await offered()) === "t2");
      await field.fill("t2");
      assert.deepEqual(await violations(page), []);
      await page.keyboard.press("Control+s");
      await until("it is saved", async () => (await server.json("/buckets/linked/collections/cups/records/c1")).data.tea === "t2");
    },
  },
];
