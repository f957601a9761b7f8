import { Server } from "../harness/server.mjs";

async function open({ page }) {
  await page.getByRole("button", { name: "More actions for this list" }).click();
  await page.getByRole("menuitem", { name: "Import…" }).click();
  return page.getByRole("dialog");
}

export default [
  {
    name: "an import shows what is new, differs or is refused, with its line, and can be undone",
    small: true,
    async run(user, server) {
      const records = await server.orders("imports", 2);
      await user.visit("#/data/imports/orders");
      const dialog = await open(user);
      const lines = [
        '{"id":"new","number":"n","total":12345678901234567890}',
        '{"id":"o0","number":"changed"}',
        '{"id":"bad","number":"n","total":"many"}',
        '{"id":"broken",',
        '{"id":"o1","number":"SO-1","status":"paid","total":1.5,"address":{"city":"Oslo"}}',
      ];
      await dialog.getByLabel("Or paste the records here").fill(lines.join("\n"));
      await dialog.getByLabel("Records that exist already").selectOption("Change only the fields that are in the file");
      await dialog.getByRole("button", { name: "Check" }).click();
      for (const text of ["1 record will be created.", "1 record will be changed.", "2 records cannot be imported:", "Line 3", "Line 4"]) await dialog.getByText(text).waitFor();
      await dialog.getByRole("button", { name: "Import 2 records" }).click();
      await user.message("2 records imported.").waitFor();
      const { data } = await server.json(`${records}/o0`);
      if (data.number !== "changed" || data.status !== "new") throw new Error(JSON.stringify(data));
      if (!(await server.text(`${records}/new`)).includes("12345678901234567890")) throw new Error("the number is not exact");
      await user.undo("2 records imported.");
      await user.message("2 records put back.").waitFor();
      await server.api("GET", `${records}/new`, undefined, { status: 404 });
      if ((await server.json(`${records}/o0`)).data.number !== "SO-0") throw new Error("the old value is not back");
    },
  },
  {
    name: "a CSV of 500 records is imported, and an import that is repeated changes nothing",
    async run(user, server) {
      const records = await server.orders("sheet");
      const rows = Array.from({ length: 500 }, (_, i) => `c${i};"Order; ${i}";${i % 2 ? "paid" : "new"};${i}.50;true;Bergen`);
      const csv = ["id;Order number;Status;Total;Express;address.city", ...rows].join("\r\n");
      const file = { name: "orders.csv", mimeType: "text/csv", buffer: Buffer.from(csv) };
      await user.visit("#/data/sheet/orders");
      const dialog = await open(user);
      await dialog.getByLabel("File").setInputFiles(file);
      await dialog.getByRole("button", { name: "Check" }).click();
      await dialog.getByText("500 records will be created.").waitFor();
      await dialog.getByRole("button", { name: "Import 500 records" }).click();
      await user.message("500 records imported.").waitFor();
      await user.sees("500 records");
      const text = await server.text(`${records}/c7`);
      for (const part of ['"number":"Order; 7"', '"status":"paid"', '"total":7.5', '"express":true', '"address":{"city":"Bergen"}'])
        if (!text.includes(part)) throw new Error(text);
      const again = await open(user);
      await again.getByLabel("File").setInputFiles(file);
      await again.getByRole("button", { name: "Check" }).click();
      await again.getByText("500 records are stored already").waitFor();
    },
  },
  {
    name: "a CSV from Excel is asked for its encoding, loses no cell, and its export comes back equal",
    async run(user, server) {
      await server.api("PUT", "/buckets/excel");
      await server.api("PUT", "/buckets/excel/collections/prices");
      const { page } = user;
      await user.visit("#/data/excel/prices");
      const dialog = await open(user);
      const buffer = Buffer.from("id;city;No.;phone\r\na;K\xf6ln;1,5;+15550100\r\nb;Lamp;brown;7;lost\r\n", "latin1");
      await dialog.getByLabel("File").setInputFiles({ name: "prices.csv", mimeType: "text/csv", buffer });
      await dialog.getByLabel("Encoding").selectOption("windows-1252");
      await dialog.getByRole("button", { name: "Check" }).click();
      await dialog.getByText("Line 3").waitFor();
      await dialog.getByRole("button", { name: "Import 1 record" }).click();
      await user.message("1 record imported.").waitFor();
      const { data } = await server.json("/buckets/excel/collections/prices/records/a");
      if (data.city !== "Köln" || data["No."] !== 1.5 || data.phone !== "+15550100") throw new Error(JSON.stringify(data));
      await page.getByRole("button", { name: "More actions for this list" }).click();
      await page.getByRole("menuitem", { name: "Export…" }).click();
      await dialog.getByLabel("Format").selectOption("semicolons");
      const [download] = await Promise.all([page.waitForEvent("download"), dialog.getByRole("button", { name: "Export" }).click()]);
      const exported = Buffer.concat(await (await download.createReadStream()).toArray());
      await open(user);
      await dialog.getByLabel("File").setInputFiles({ name: "again.csv", mimeType: "text/csv", buffer: exported });
      await dialog.getByRole("button", { name: "Check" }).click();
      await dialog.getByText("stored already, with the same values").waitFor();
    },
  },
  {
    name: "an import asks for a decimal mark that is not clear, and names short rows",
    async run(user, server) {
      await server.api("PUT", "/buckets/unclear");
      await server.api("PUT", "/buckets/unclear/collections/prices");
      await user.visit("#/data/unclear/prices");
      const dialog = await open(user);
      await dialog.getByLabel("Or paste").fill("id|n|note\na|1.234|x\nb|7");
      await dialog.getByRole("option", { name: "Not clear" }).waitFor({ state: "attached" });
      await dialog.getByLabel("Decimal mark").selectOption(".");
      await dialog.getByRole("button", { name: "Check" }).click();
      await dialog.getByText("Cells are missing in 1 row. Is the file cut off? See line 3.").waitFor();
      await dialog.getByRole("button", { name: "Import 2 records" }).click();
      await user.message("2 records imported.").waitFor();
      const { data } = await server.json("/buckets/unclear/collections/prices/records/a");
      if (data.n !== 1.234) throw new Error(JSON.stringify(data));
    },
  },
  {
    name: "an import follows the schema that the bucket has for records",
    async run(user, server) {
      await server.api("PUT", "/buckets/zips", { data: { "record:schema": { properties: { zip: { type: "string", title: "Code", minLength: 5 } } } } });
      await server.api("PUT", "/buckets/zips/collections/all");
      await user.visit("#/data/zips/all");
      const dialog = await open(user);
      await dialog.getByLabel("Or paste").fill("id,Code\na,10001\nb,7");
      await user.until("the column has its field", async () => (await dialog.getByLabel("Code", { exact: true }).inputValue()) === "zip");
      await dialog.getByRole("button", { name: "Check" }).click();
      await dialog.getByText("Line 3").waitFor();
      await dialog.getByRole("button", { name: "Import 1 record" }).click();
      await user.message("1 record imported.").waitFor();
    },
  },
  {
    name: "an import checks the schema also if the server does not",
    async run(user, { program }) {
      const server = (user.server = await Server.start(program, { validates: false }));
      try {
        await server.orders("lax");
        const page = await user.visit("#/data/lax/orders");
        await page.getByRole("button", { name: "Import…" }).click();
        await page.getByLabel("Or paste").fill("number,total\na,1\nb,about 20\n");
        await page.getByRole("button", { name: "Check" }).click();
        await user.sees("total: This must be a number.");
        await page.getByLabel("Also import records that do not fit").check();
        await user.sees("2 records will be created.");
      } finally {
        server.stop();
      }
    },
  },
];
