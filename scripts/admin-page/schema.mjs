export default [
  {
    name: "a schema that is made from the data also fits the oldest of many records",
    async run(user, server) {
      await server.api("PUT", "/buckets/airports");
      await server.api("PUT", "/buckets/airports/collections/all");
      const path = "/buckets/airports/collections/all/records";
      await server.api("POST", path, { data: { country: "Palau" } });
      const requests = Array.from({ length: 25 }, (_, i) => ({ path, body: { data: { country: i % 2 ? "USA" : "Thailand" } } }));
      for (let i = 0; i < 21; i++) await server.api("POST", "/batch", { defaults: { method: "POST" }, requests });
      const page = await user.visit("#/data/airports/all/-/schema");
      await page.getByRole("button", { name: "Make it from the data" }).click();
      await page.getByRole("button", { name: "Check existing records" }).click();
      await user.sees("All of them fit.");
    },
  },
  {
    name: "a schema is made from the data, changed in the table, and makes the form",
    async run(user, server) {
      await server.api("PUT", "/buckets/makes");
      await server.api("PUT", "/buckets/makes/collections/things");
      const thing = "/buckets/makes/collections/things/records/t1";
      await server.api("PUT", thing, { data: { name: "lamp", price: 3 } });
      await user.visit("#/data/makes/things/-/schema");
      const { page } = user;
      await page.getByRole("button", { name: "Make it from the data" }).click();
      await page.getByRole("group", { name: "price" }).getByLabel("Type").selectOption("Number");
      await page.getByRole("button", { name: "Check existing records" }).click();
      await user.sees("All of them fit.");
      await page.getByRole("button", { name: "Save", exact: true }).click();
      await user.message("Saved.").waitFor();
      const { schema } = (await server.json("/buckets/makes/collections/things")).data;
      if (schema.properties.price.type !== "number" || schema.required.join() !== "name,price") throw new Error(JSON.stringify(schema));
      await page.getByRole("link", { name: "Records" }).click();
      await page.getByText("lamp").click();
      await page.getByLabel("name required").waitFor();
    },
  },
  {
    name: "before a schema is saved, the stored records are checked against it",
    async run(user, server) {
      const records = await server.orders("stricter", 3);
      await server.api("PUT", `${records}/odd`, { data: { number: "x" } });
      await user.visit("#/data/stricter/orders/-/schema");
      const { page } = user;
      await page.getByRole("group", { name: "total" }).getByLabel("Required").check();
      await page.getByRole("button", { name: "Save", exact: true }).click();
      await user.sees("1 existing record does not fit this schema.");
      await page.getByRole("link", { name: "odd" }).waitFor();
      if ((await server.json("/buckets/stricter/collections/orders")).data.schema.required.includes("total")) throw new Error("it was saved");
      await page.getByRole("button", { name: "Save anyway" }).click();
      await user.message("Saved.").waitFor();
    },
  },
  {
    name: "a schema that the page cannot check is not said to fit",
    async run(user, server) {
      await server.orders("unchecked", 3);
      const url = "/buckets/unchecked/collections/orders";
      const { schema } = (await server.json(url)).data;
      await server.api("PATCH", url, { data: { schema: { ...schema, patternProperties: { "(?s)^x": {} } } } });
      await user.visit("#/data/unchecked/orders/-/schema");
      const { page } = user;
      const save = page.getByRole("button", { name: "Save", exact: true });
      await page.getByRole("group", { name: "total" }).getByLabel("Required").check();
      await save.click();
      await page.locator(".compared .bad").waitFor();
      if (await page.getByText("All of them fit.").count()) throw new Error("it is said to fit");
      if ((await server.json(url)).data.schema.required.includes("total")) throw new Error("it was saved");
      await save.click();
      await user.message("Saved.").waitFor();
    },
  },
];
