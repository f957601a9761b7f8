// Records can contain anything. Nothing in them must run as a script or become part of the page.
const attacks = [
  "<script>alert(1)</script>",
  '<img src=x onerror="alert(1)">',
  "__proto__",
  "javascript:alert(1)",
  "\u202Egnp.exe",
  '"><svg onload=alert(1)>',
  "{{constructor.constructor('alert(1)')()}}",
];

export default [
  {
    name: "no text of a record runs as a script",
    small: true,
    async run(user, server) {
      const data = Object.fromEntries(attacks.map((text) => [text, text]));
      const properties = Object.fromEntries(attacks.map((text) => [text, { type: "string", title: text, description: text }]));
      await server.api("PUT", "/buckets/hostile");
      await server.api("PUT", "/buckets/hostile/collections/texts", { data: { schema: { properties }, displayFields: attacks, attacks } });
      await server.api("PUT", "/buckets/hostile/collections/texts/records/r", { data: { ...data, constructor: "a", toString: 1 } });
      await server.api("PATCH", "/buckets/hostile/collections/texts/records/r", { data: { more: attacks } });
      for (const place of ["", "/r", "/r?tab=json", "/r?tab=history", "/r?tab=api", "/-/schema", "/-/settings"]) {
        await user.visit(`#/data/hostile/texts${place}`);
        await user.page.locator(".table td, .field, .field-row, .cm-line, .diff, pre").filter({ visible: true }).first().waitFor();
        // Preact writes into each object that it is given to show.
        const added = await user.page.evaluate(() => [Object, Object.prototype, Object.prototype.toString].flatMap(Object.keys));
        if (added.length) throw new Error(`${place}: the name of a field led to a prototype, which now has ${added}`);
      }
      if (await user.page.locator("#app img, #app script").count()) throw new Error("a text became a part of the page");
    },
  },
  {
    name: "texts from right to left begin at the right, and the Enter of an input method saves nothing",
    async run(user, server) {
      const records = await server.orders("languages");
      await server.api("PUT", `${records}/r`, { data: { number: "שלום 1!", address: { city: "東京" } } });
      const page = await user.visit("#/data/languages/orders");
      await page.getByText("שלום 1!").waitFor();
      await page.locator(".table table").focus();
      for (const key of ["ArrowDown", "e"]) await page.keyboard.press(key);
      const field = page.getByRole("textbox", { name: "Order number" });
      if (!(await field.evaluate((input) => input.matches(":dir(rtl)")))) throw new Error("the field is from left to right");
      await field.fill("にほん");
      for (const key of ["Enter", "Escape"]) await field.dispatchEvent("keydown", { key, isComposing: true });
      await field.fill("日本 🙂");
      await page.keyboard.press("Enter");
      await user.message("Saved.").waitFor();
      const { data } = await server.json(`/buckets/languages/history?uri=${records}/r`);
      if (data.length !== 2 || data[0].target.data.number !== "日本 🙂") throw new Error(JSON.stringify(data));
    },
  },
];
