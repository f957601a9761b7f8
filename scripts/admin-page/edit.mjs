import { Server } from "../harness/server.mjs";

const save = (user) => user.page.getByRole("button", { name: "Save", exact: true }).click();

export default [
  {
    name: "an edit is saved, seen in the list, and undone; all else comes back as it was",
    small: true,
    async run(user, server) {
      const records = await server.orders("exact");
      const data = '{"number":"SO-1","total":1.0,"big":12345678901234567890,"none":null,"deep":{"a":[1.0,{"b":null}]},"__proto__":{"x":1}}';
      await server.api("PUT", `${records}/r`, `{"data":${data}}`);
      await user.visit("#/data/exact/orders/r");
      await user.page.getByLabel("Order number").fill("SO-2");
      await save(user);
      await user.message("Saved.").waitFor();
      await user.page.locator(".table").getByText("SO-2").waitFor();
      const saved = await server.text(`${records}/r`);
      const inner = data.slice(data.indexOf('"total"'), -1);
      if (!saved.includes('"number":"SO-2"') || !saved.includes(inner)) throw new Error(saved);
      await user.undo("Saved.");
      await user.until("the old text is back", async () => (await server.text(`${records}/r`)).includes(data.slice(1, -1)));
      await user.page.locator(".table").getByText("SO-1").waitFor();
    },
  },
  {
    name: "changes of others: followed, merged, or asked for",
    small: true,
    async run(user, server) {
      const records = await server.orders("merge", 1);
      const other = (data) => server.api("PATCH", `${records}/o0`, { data });
      await user.visit("#/data/merge/orders/o0");
      const city = user.page.getByLabel("City");
      const number = user.page.getByLabel("Order number");
      await city.waitFor();
      await user.page.locator(".dot.live").waitFor();
      await other({ number: "theirs-1" });
      await user.until("the form follows", async () => (await number.inputValue()) === "theirs-1");

      await city.fill("Bergen");
      await other({ number: "theirs-2" });
      await user.sees("Somebody else has changed number");
      await save(user);
      await user.message("Changes by others were kept: number.").waitFor();
      const { data } = await server.json(`${records}/o0`);
      if (data.number !== "theirs-2" || data.address.city !== "Bergen") throw new Error(JSON.stringify(data));

      await number.fill("mine");
      await other({ number: "theirs-3" });
      await save(user);
      const dialog = user.page.getByRole("dialog");
      await dialog.getByText("theirs-3").waitFor();
      if ((await server.json(`${records}/o0`)).data.number !== "theirs-3") throw new Error("it was written before the choice");
      await dialog.getByText("Theirs", { exact: true }).click();
      await dialog.getByText("Yours", { exact: true }).click();
      await dialog.getByRole("button", { name: "Save" }).click();
      await user.until("mine is saved", async () => (await server.json(`${records}/o0`)).data.number === "mine");
    },
  },
  {
    name: "a record of 1 MiB comes back as it was",
    async run(user, server) {
      const records = await server.orders("large");
      const long = "Fifteen letters ".repeat(65_500);
      await server.api("PUT", `${records}/r`, { data: { number: "SO-1", long } });
      await user.visit("#/data/large/orders/r");
      await user.page.getByLabel("Order number").fill("SO-2");
      await save(user);
      await user.message("Saved.").waitFor();
      const { data } = await server.json(`${records}/r`);
      if (data.number !== "SO-2" || data.long !== long) throw new Error(`${data.number}, ${data.long.length} characters`);
    },
  },
  {
    name: "a record that is deleted while it is edited can be created again",
    async run(user, server) {
      const records = await server.orders("deleted", 1);
      await user.visit("#/data/deleted/orders/o0");
      await user.page.getByLabel("Order number").fill("again");
      await server.api("DELETE", `${records}/o0`);
      await save(user);
      await user.page.getByRole("button", { name: "Create it again" }).click();
      await user.until("it is back", async () => server.json(`${records}/o0`).then(({ data }) => data.number === "again", () => false));
    },
  },
  {
    name: "what does not fit the schema is shown at its field",
    small: true,
    async run(user, server) {
      await server.orders("schema", 1);
      await user.visit("#/data/schema/orders/o0");
      await user.page.getByLabel("Total").fill("many");
      await save(user);
      await user.sees("This is not a number.");
      await user.page.getByLabel("Total").fill("7");
      await user.page.getByLabel("Order number").fill("");
      await save(user);
      await user.sees("This is required.");
      await user.page.getByRole("button", { name: "Save anyway" }).click();
      await user.sees("is a required property");
      await user.page.getByRole("button", { name: "Discard changes" }).click();
      if ((await user.page.getByLabel("Order number").inputValue()) !== "SO-0") throw new Error("not discarded");
    },
  },
  {
    name: "the JSON editor marks the line with a syntax error, until it is corrected",
    async run(user, server) {
      await server.orders("wrong", 1);
      const page = await user.visit("#/data/wrong/orders/o0?tab=json");
      const write = async (text) => {
        await page.locator(".cm-content").click();
        await page.keyboard.press("Control+a");
        await page.keyboard.insertText(text);
      };
      await write('{\n"number": "a",\n"total" 1,\n"express": true\n}');
      await page.locator(".cm-line.wrong[title]").filter({ hasText: '"total" 1' }).waitFor();
      await write('{\n"number": "a",\n"total": one,\n"express": true\n}');
      await page.locator(".cm-line.wrong[title]").filter({ hasText: '"total": one' }).waitFor();
      await write('{"number": "a"}');
      await page.locator(".cm-line.wrong").waitFor({ state: "detached" });
      await save(user);
    },
  },
  {
    name: "the JSON editor and the form edit one draft, which stays when the page is loaded again",
    async run(user, server) {
      const records = await server.orders("json", 2);
      await user.visit("#/data/json/orders/o0?tab=json");
      const editor = user.page.locator(".cm-content");
      await editor.click();
      await user.page.keyboard.press("Control+a");
      await user.page.keyboard.insertText('{"number": "by hand", "n": 1.0}');
      await user.page.getByRole("link", { name: "Form" }).click();
      await user.page.getByLabel("Order number").fill("by form");
      await user.page.reload();
      await user.page.getByLabel("Order number").waitFor();
      if ((await user.page.getByLabel("Order number").inputValue()) !== "by form") throw new Error("the draft is lost");
      await save(user);
      await user.until("it is saved", async () => (await server.text(`${records}/o0`)).includes('{"number":"by form","n":1.0,'));
    },
  },
  {
    name: "a save that meets a dead server is done when it is back, once",
    async run(user, { program }) {
      const server = (user.server = await Server.start(program));
      try {
        const records = await server.orders("restart", 1);
        await user.visit("#/data/restart/orders/o0");
        await user.page.getByLabel("City").fill("Bergen");
        server.kill();
        await save(user);
        await user.sees("The server does not answer.");
        await server.run();
        await user.message("Saved.").waitFor();
        const { data } = await server.json(`/buckets/restart/history?uri=${encodeURIComponent(`${records}/o0`)}`);
        if (data.length !== 2 || data[0].target.data.address.city !== "Bergen") throw new Error(`${data.length} changes`);
      } finally {
        server.stop();
      }
    },
  },
];
