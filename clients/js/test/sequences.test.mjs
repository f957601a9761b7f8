// Short sequences in which the test against the model (see ./model) has found a bug.
import { test } from "node:test";
import { settled, shows, start, user, usual } from "./harness.mjs";

await start();
const alice = await user("alice");

test("of several edits of a record in one batch, the last one shows", async () => {
  const { phone, list } = await usual(alice, {});
  phone.line.onMessage = () => new Promise((resolve) => setTimeout(resolve, 50));
  await Promise.all([list.create({ n: 1 }, "a"), list.update("a", { m: 2 })]);
  await settled(list);
  await shows(list, { a: { n: 1, m: 2 } });
});
