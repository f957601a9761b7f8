import { violations } from "../harness/axe.mjs";

async function mustBeAccessible(page) {
  const found = await violations(page);
  if (found.length) throw new Error(found.join("\n"));
}

const ready = (user, name) => user.page.getByRole("region", { name }).getByText("Ready").waitFor();

export default [
  {
    name: "a slow list offers an index, which then shows what uses it",
    async run(user, server) {
      await server.orders("slow", 10_000);
      const slow = "#/data/slow/orders?q=status%3Dpaid&sort=total";
      const page = await user.visit(slow);
      await user.sees("The server read 10,000 records for this list. An index on status, total");
      await mustBeAccessible(page);
      await page.getByRole("button", { name: "Create the index" }).click();
      await user.message("is being built").waitFor();
      await page.getByRole("link", { name: "Indexes" }).click();
      await ready(user, "by_status_total");
      await user.visit(slow);
      await user.sees("3,333 records");
      await page.getByRole("link", { name: "Indexes" }).click();
      await user.sees("status&_sort=total");
      await page.getByRole("button", { name: "Delete" }).click();
      await user.sees("No indexes yet");
      await user.undo("is deleted");
      await ready(user, "by_status_total");
      await server.api("DELETE", "/buckets/slow"); // other tests search all records
    },
  },
  {
    name: "a text index gives a collection a search box, and serves the search in everything",
    small: true,
    async run(user, server) {
      const records = await server.orders("worded", 3);
      await server.api("PATCH", `${records}/o1`, { data: { address: { city: "Besançon" } } });
      const page = await user.visit("#/data/worded/orders/-/indexes");
      await page.getByRole("button", { name: "Add an index" }).click();
      await page.getByLabel("For", { exact: true }).selectOption("Text search");
      await page.getByLabel("Fields").fill("number, address.city");
      await mustBeAccessible(page);
      await page.getByRole("button", { name: "Create", exact: true }).click();
      await ready(user, "search");
      await page.getByRole("link", { name: "Records" }).click();
      await user.sees("3 records");
      await page.getByLabel("Search these records").fill("besancon");
      await page.keyboard.press("Enter");
      await user.sees("1 record");
      await user.sees("SO-1");
      await user.visit("#/search?q=besan");
      await page.locator(".texts li").filter({ hasText: "worded / orders" }).locator("mark").getByText("Besan").waitFor();
    },
  },
];
