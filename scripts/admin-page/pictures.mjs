// Makes the pictures of the admin page in docs/images: see scripts/admin-page/pictures.
import { parseArgs } from "node:util";
import { startChromium } from "../harness/browsers.mjs";
import { Server } from "../harness/server.mjs";
import { User } from "./user.mjs";

const { values: options } = parseArgs({ options: { quinto: { type: "string" }, browser: { type: "string" }, out: { type: "string" } } });

const schema = {
  type: "object",
  required: ["title"],
  properties: {
    title: { type: "string", title: "Title" },
    kitchen: { type: "string", title: "Kitchen", enum: ["Italian", "Japanese", "Mexican", "Polish", "Turkish"] },
    minutes: { type: "integer", title: "Minutes" },
    vegetarian: { type: "boolean", title: "Vegetarian" },
    steps: { type: "string", title: "Steps" },
  },
};

// Title, kitchen, minutes, vegetarian.
const recipes = [
  ["Pierogi with cabbage", 3, 75, true], ["Tonkotsu ramen", 1, 240, false], ["Tacos al pastor", 2, 90, false], ["Menemen", 4, 20, true],
  ["Risotto with lemon", 0, 35, true], ["Żurek", 3, 60, false], ["Sushi", 1, 50, false], ["Ribollita", 0, 110, true], ["Chiles en nogada", 2, 150, false],
  ["İmam bayıldı", 4, 80, true], ["Okonomiyaki", 1, 30, false], ["Caponata", 0, 55, true], ["Bigos", 3, 180, false], ["Pozole", 2, 160, false],
  ["Börek with spinach", 4, 65, true], ["Focaccia", 0, 190, true], ["Miso soup", 1, 15, true], ["Gołąbki", 3, 95, false], ["Elote", 2, 15, true],
];

/** Puts the recipes into the collection kitchen/recipes, shared with bob. */
async function cook(server) {
  await server.api("PUT", "/buckets/kitchen");
  await server.api("PUT", "/buckets/garden");
  await server.api("PUT", "/buckets/kitchen/collections/recipes", { data: { schema, displayFields: ["title", "kitchen", "minutes", "vegetarian"] }, permissions: { read: ["account:bob"] } });
  await server.api("PUT", "/buckets/kitchen/collections/shopping");
  await server.api("PUT", "/buckets/garden/collections/plants");
  for (const [i, [title, kitchen, minutes, vegetarian]] of recipes.entries()) {
    const data = { title, kitchen: schema.properties.kitchen.enum[kitchen], minutes, vegetarian, steps: "Wash, cut, cook, taste, and serve it hot." };
    await server.api("PUT", `/buckets/kitchen/collections/recipes/records/recipe-${i}`, { data });
  }
}

const nodes = await Server.cluster(options.quinto);
const [server] = nodes;
const browser = await startChromium(options.browser);
const user = await User.open(browser, server, 60_000, { viewport: { width: 1280, height: 640 }, colorScheme: "light" });

async function picture(name, hash, text) {
  await user.visit(hash);
  await user.sees(text);
  for (const button of await user.page.locator(".toast button").all()) await button.click();
  await user.page.locator(".toast").waitFor({ state: "detached" });
  await user.page.evaluate(() => Promise.all(document.getAnimations().map((animation) => animation.finished.catch(() => {}))));
  await user.page.screenshot({ path: `${options.out}/${name}.png` });
  console.log(`${options.out}/${name}.png`);
}

try {
  await user.until("there is a leader", () => cook(server).then(() => true, () => false));
  await picture("admin-records", "#/data/kitchen/recipes/recipe-4", "Risotto with lemon");
  await picture("admin-cluster", "#/cluster", "3 of 3 ready");
} finally {
  await browser.close();
  for (const node of nodes) node.stop();
}
