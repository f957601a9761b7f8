// Each screen with axe-core: light and dark, wide and on a phone.
import { violations } from "../harness/axe.mjs";
import { User } from "./user.mjs";

export const looks = { light: 1280, dark: 1280, "light on a phone": 360, "dark on a phone": 360 };

const screens = {
  "#/": "Newest changes",
  "#/search?q=o1": "shown / orders",
  "#/search?q=oslo": "address.city",
  "#/data/shown": "New collection",
  "#/data/shown/-/groups": "helpers",
  "#/data/shown/-/access": "What can this person do?",
  "#/data/shown/-/groups?group=helpers&tab=access": "What can this person do?",
  "#/data/shown/orders/-/access": "What can this person do?",
  "#/data/shown/-/history": "Only what was deleted",
  "#/data/shown/orders?q=status%3Dpaid": "SO-1",
  "#/data/shown/orders/o1": "Order number",
  "#/data/shown/orders/o1?tab=json": '"number"',
  "#/data/shown/orders/o1?tab=history": "Created",
  "#/data/shown/orders/o1?tab=access": "What can this person do?",
  "#/data/shown/orders/o1?tab=api": "curl",
  "#/data/shown/orders/-/new": "If you leave this empty",
  "#/data/shown/orders/-/schema": "Make it from the data",
  "#/data/shown/orders/-/rules": "Try as this person",
  "#/data/shown/orders/-/indexes": "Text search",
  "#/data/shown/orders/-/settings": "Delete this collection",
  "#/data/shown/empty": "No records yet",
  "#/cluster": "1 of 1 ready",
  "#/backups": "Last good backup",
  "#/settings": "set, not shown",
  "#/log": "entering leader state",
  "#/audit?action=sign-in": "account:",
  "#/users": "New account",
  "#/users/-/sessions": "this one",
  "#/users/-/second-factor": "Set up codes",
  "#/users/account%3Abob": "New password",
  "#/api?path=/buckets/shown": "Send",
};
const few = { "#/data/shown/orders/o1": "Order number" };

async function prepare(server) {
  await server.orders("shown", 12);
  await server.api("PATCH", "/buckets/shown/collections/orders", { data: { quinto: { indexes: { search: { text: ["number", "address.city"] } } } } });
  await server.api("PUT", "/buckets/shown/collections/empty");
  await server.api("PUT", "/buckets/shown/groups/helpers", { data: { members: ["account:bob"] } });
}

/** Checks some screens, with a text that each of them shows, with one theme and width. */
export async function look(server, browser, patience, name, wanted) {
  const [colorScheme] = name.split(" ");
  const user = await User.open(browser, server, patience, { viewport: { width: looks[name], height: 800 }, colorScheme });
  const problems = [];
  try {
    await user.page.goto(`${server.url}/v1/admin/`);
    await user.page.getByLabel("Password").waitFor();
    for (const problem of await violations(user.page)) problems.push(`login: ${problem}`);
    for (const [hash, text] of Object.entries(wanted)) {
      await user.visit(hash);
      await user.sees(text);
      for (const problem of await violations(user.page)) problems.push(`${hash}: ${problem}`);
      const wide = await user.page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
      if (wide > 0) problems.push(`${hash}: ${wide} px too wide`);
    }
  } finally {
    await user.close();
  }
  if (problems.length) throw new Error(problems.join("\n"));
}

export default [
  {
    name: "a record is accessible",
    small: true,
    async run(user, server, browser) {
      await prepare(server);
      await look(server, browser, user.patience, "light", few);
    },
  },
  ...Object.keys(looks).map((name) => ({
    name: `all screens are accessible, ${name}`,
    async run(user, server, browser) {
      await prepare(server);
      await look(server, browser, user.patience, name, screens);
    },
  })),
];
