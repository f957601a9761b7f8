import { accounts, Server } from "../harness/server.mjs";
import { User } from "./user.mjs";

const question = (user) => user.page.getByLabel("What can this person do?");
const share = (user) => user.page.getByRole("button", { name: "Share", exact: true });
const whom = (user) => user.page.getByLabel("Who", { exact: true });
const answer = (user) => user.page.getByRole("dialog").filter({ has: user.page.getByRole("button", { name: "Cancel" }) });

/** Waits until the API lets somebody do something, or refuses it. */
const until = (user, status, name, method, path, body) =>
  user.until(`${name} gets ${status}`, () => user.server.api(method, path, body, { user: name, status }).then(() => true, () => false));

export default [
  {
    name: "a record is shared, explained, and taken back",
    async run(user, server) {
      const records = await server.orders("shares", 1);
      await server.api("PUT", "/buckets/shares/groups/support", { data: { members: ["account:bob"] } });
      await user.visit("#/data/shares/orders/o0?tab=access");
      await question(user).fill("bob");
      await user.sees("cannot read");
      await whom(user).selectOption("group support");
      await share(user).click();
      await user.sees("can read here, as group support");
      await user.sees("(1 member)");
      await until(user, 200, "bob", "GET", `${records}/o0`);
      await user.page.getByRole("button", { name: "Take read from group support" }).click();
      await user.sees("cannot read");
      await until(user, 403, "bob", "GET", `${records}/o0`);
      await user.undo("The permission to read is taken from group support.");
      await until(user, 200, "bob", "GET", `${records}/o0`);
      await user.visit("#/data/shares/orders/-/access");
      await whom(user).selectOption("everybody");
      await share(user).click();
      await answer(user).getByText("Then everybody can read the collection orders and everything in it.").waitFor();
      await until(user, 403, "carl", "GET", `${records}/o0`);
      await answer(user).getByRole("button", { name: "Share" }).click();
      await user.message("everybody can now read.").waitFor();
      await until(user, 200, "carl", "GET", `${records}/o0`);
    },
  },
  {
    name: "a reason leads to the bucket that gives the right, and a bucket is only shared after a question",
    async run(user, server) {
      await server.orders("reasons", 1);
      await server.api("PUT", "/buckets/reasons/groups/support", { data: { members: ["account:bob"] } });
      await server.api("PATCH", "/buckets/reasons", { permissions: { read: ["/buckets/reasons/groups/support"] } });
      await user.visit("#/data/reasons/orders/o0?tab=access");
      await question(user).fill("bob");
      await user.page.getByRole("status").getByRole("link", { name: "bucket reasons" }).click();
      await user.page.getByRole("heading", { name: "reasons", level: 1 }).waitFor();
      await user.page.getByLabel("Name", { exact: true }).fill("dora");
      await share(user).click();
      await answer(user).getByText("all that is in the bucket: orders").waitFor();
      await answer(user).getByRole("button", { name: "Cancel" }).click();
      await until(user, 403, "dora", "GET", "/buckets/reasons");
      await share(user).click();
      await answer(user).getByRole("button", { name: "Share" }).click();
      await until(user, 200, "dora", "GET", "/buckets/reasons/collections/orders/records/o0");
    },
  },
  {
    name: "who loses write on a collection can also lose it on the records that he has created",
    async run(user, server) {
      const records = await server.orders("leftovers", 2);
      await server.api("PATCH", "/buckets/leftovers/collections/orders", { permissions: { write: ["account:carol"] } });
      await server.api("PATCH", `${records}/o0`, { data: { total: 1 } }, { user: "carol" });
      for (const id of ["own", "too"]) await server.api("PUT", `${records}/${id}`, { data: { number: id } }, { user: "carol" });
      await user.visit("#/data/leftovers/orders/-/access");
      await user.page.getByRole("button", { name: "Take write from carol" }).click();
      await user.sees("carol can still write 2 records");
      await answer(user).getByRole("button", { name: "Take that too" }).click();
      for (const id of ["o0", "own", "too"]) await until(user, 403, "carol", "GET", `${records}/${id}`);
      await user.undo("2 records changed.");
      await until(user, 200, "carol", "GET", `${records}/own`);
    },
  },
  {
    name: "sharing with a name that has no account asks first",
    async run(user, { program }) {
      const server = (user.server = await Server.start(program, { ini: `${accounts}quinto.admin_principals = account:root\nkinto.account_write_principals = account:root\n` }));
      try {
        await server.createUser("root");
        await server.orders("typo");
        await user.visit("#/data/typo/orders/-/access", "root");
        await user.page.getByLabel("Name", { exact: true }).fill("bbo");
        await share(user).click();
        await answer(user).getByText("There is no account bbo.").waitFor();
      } finally {
        server.stop();
      }
    },
  },
  {
    name: "a group is opened by its address, and shared",
    async run(user, server) {
      await server.orders("teams");
      await server.api("PUT", "/buckets/teams/groups/support", { data: { members: ["account:bob"] } });
      await user.visit("#/data/teams/-/groups");
      await user.page.getByText("support").click();
      await user.page.getByRole("dialog").getByRole("link", { name: "Access" }).click();
      await user.page.getByLabel("Name", { exact: true }).fill("carl");
      await user.page.getByLabel("Can", { exact: true }).selectOption("write");
      await share(user).click();
      await user.message("carl can now write.").waitFor();
      await until(user, 200, "carl", "PATCH", "/buckets/teams/groups/support", { data: { members: ["account:bob", "account:carl"] } });
    },
  },
  {
    name: "whoever cannot see the permissions is told so, and why he has access",
    async run(user, server) {
      const records = await server.orders("unseen", 1);
      await server.api("PATCH", `${records}/o0`, { permissions: { read: ["account:carl"] } });
      await user.visit("#/data/unseen/orders/o0?tab=access", "carl");
      await user.sees("You cannot see who has access here.");
      await user.sees("can read here");
      await user.sees("cannot write");
      await question(user).fill("alice");
      await user.sees("You can only ask this about yourself here.");
    },
  },
  {
    name: "somebody who may write all of a bucket takes away what another has given",
    async run(user, server) {
      const records = await server.orders("others");
      await server.api("PATCH", "/buckets/others/collections/orders", { permissions: { "record:create": ["account:bob"] } });
      await server.api("PUT", `${records}/his`, { data: { number: "1" }, permissions: { read: ["account:carl"] } }, { user: "bob" });
      await user.visit("#/data/others/orders/his?tab=access");
      await user.page.getByRole("button", { name: "Take read from carl" }).click();
      await user.message("The permission to read is taken from carl.").waitFor();
      await until(user, 403, "carl", "GET", `${records}/his`);
      await server.api("PATCH", `${records}/his`, { data: { number: "2" } }, { user: "bob" });
    },
  },
  {
    name: "administrators see the settings, and nobody gives up his last right without a question",
    async run(user, { program }, browser) {
      const ini = `${accounts}kinto.explicit_permissions = false\nkinto.record_read_principals = account:auditor
quinto.admin_principals = /buckets/staff/groups/admins\nquinto.accounts_as_kinto = true\n`; // so that alice can create the group
      const server = (user.server = await Server.start(program, { ini }));
      const root = await User.open(browser, server, user.patience);
      try {
        for (const bucket of ["staff", "left"]) await server.api("PUT", `/buckets/${bucket}`, { permissions: { write: ["account:alice"] } });
        await server.api("PUT", "/buckets/staff/groups/admins", { data: { members: ["account:root"] } });
        await server.api("PUT", "/buckets/left/collections/orders");
        await server.api("PUT", "/buckets/left/collections/orders/records/r");
        await user.visit("#/data/left/-/access");
        await user.page.getByRole("button", { name: "Take write from alice" }).click();
        await answer(user).getByText("You will no longer be able to change the bucket left.").waitFor();
        await answer(user).getByRole("button", { name: "Remove" }).click();
        await until(user, 403, "alice", "GET", "/buckets/left");
        await user.sees("You cannot see who has access here.");
        await root.visit("#/data/left/orders/r?tab=access", "root");
        await root.sees("record_read_principals");
        await question(root).fill("root");
        await root.sees("can write, by the setting quinto.admin_principals, as group admins");
        root.mustBeQuiet();
      } finally {
        await root.close();
        server.stop();
      }
    },
  },
];
