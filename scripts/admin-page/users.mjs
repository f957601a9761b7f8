// Sessions, the link of `quinto admin`, and the section Users.
import { execFileSync } from "node:child_process";
import { violations } from "../harness/axe.mjs";
import { Server } from "../harness/server.mjs";

/** The link that `quinto admin` prints for a node. */
const linkOf = (server) =>
  execFileSync(server.program, ["admin", "--quiet", "--ini", `${server.folder}/quinto.ini`], { encoding: "utf8" }).trim();

const plain = `kinto.includes = kinto.plugins.accounts kinto.plugins.admin
kinto.account_create_principals = system.Everyone
multiauth.policies = account
multiauth.policy.account.use = kinto.plugins.accounts.AccountsPolicy
`;

export default [
  {
    name: "the link of quinto admin leads to the first account, once",
    small: true,
    async run(user, { program }) {
      const server = await Server.start(program, { ini: plain });
      user.server = server;
      try {
        const { page } = user;
        await page.goto(`${server.url}/v1/admin/`);
        await user.sees("Nobody has an account yet.");
        const link = linkOf(server);
        await page.goto(link);
        await page.getByRole("button", { name: "Signed in as quinto:admin" }).waitFor();
        if (page.url().includes("qs_")) throw new Error("the token stays in the address");
        await page.getByRole("link", { name: "Users", exact: true }).click();
        await page.getByRole("button", { name: "New account" }).click();
        await page.getByRole("dialog").getByLabel("Name").fill("ann");
        const password = await page.getByRole("dialog").getByLabel("Password").inputValue();
        await page.getByRole("button", { name: "Create", exact: true }).click();
        await user.message("The account ann is there.").waitFor();
        await page.getByRole("gridcell", { name: "ann" }).waitFor();

        const other = await user.newPage();
        await other.goto(link);
        await user.sees("This link was used already", other);
        await user.signIn("ann", password, other);
        await other.getByRole("button", { name: "Signed in as ann" }).waitFor();
      } finally {
        server.stop();
      }
    },
  },
  {
    name: "the password does not stay in the browser, and a session ends when it is told to",
    small: true,
    async run(user, server) {
      await user.visit("#/users/-/sessions", "sam");
      const kept = await user.page.evaluate(() => JSON.stringify(sessionStorage) + JSON.stringify(localStorage));
      if (!kept.includes("Bearer qs_") || /Basic|secret/.test(kept)) throw new Error(kept);
      const other = await user.newPage();
      await user.visit("#/", "sam", other);
      await other.getByRole("button", { name: "New bucket" }).first().click();
      await other.getByRole("dialog").getByLabel("Name").fill("late");
      await user.page.reload();
      await user.page.getByRole("row").nth(2).waitFor();
      await user.page.getByRole("button", { name: "End all others" }).click();
      await user.message("1 session ended.").waitFor();
      await other.keyboard.press("Enter");
      await user.sees("Your login has expired", other);
      await server.api("GET", "/buckets/late", undefined, { user: "sam", status: 403 });
    },
  },
  {
    name: "who signs out ends the sessions of all tabs on the server",
    async run(user, server) {
      const tokenOf = (page) => page.evaluate(() => JSON.parse(sessionStorage.getItem("quinto.session")).authorization);
      const first = await user.visit("#/", "tom");
      const second = await user.newPage();
      await user.visit("#/", "tom", second);
      const tokens = [await tokenOf(first), await tokenOf(second)];
      await first.getByRole("button", { name: "Signed in as tom" }).click();
      await first.getByRole("menuitem", { name: "Sign out" }).click();
      for (const authorization of tokens) {
        await user.until("the session has ended", async () => (await fetch(`${server.url}/v1/sessions`, { headers: { authorization } })).status === 401);
      }
    },
  },
  {
    name: "a session without use ends in the page and on the server",
    async run(user, server) {
      await user.page.clock.install();
      await user.visit("#/", "ida");
      const authorization = await user.page.evaluate(() => JSON.parse(sessionStorage.getItem("quinto.session")).authorization);
      const renewed = async () => (await (await fetch(`${server.url}/v1/sessions`, { headers: { authorization } })).json()).data[0].renewed;
      const before = await renewed();
      await user.page.clock.fastForward("10:00");
      await user.page.keyboard.press("Shift");
      await user.page.clock.runFor("00:10");
      await user.until("the session is renewed", async () => (await renewed()) > before);
      await user.page.clock.runFor("31:00");
      await user.sees("You were signed out because nothing happened");
    },
  },
  {
    name: "a person's groups and permissions are found, and removed with their data",
    async run(user, server) {
      const rights = plain + "kinto.user-data_delete_principals = account:alice\nkinto.bucket_create_principals = system.Authenticated\nquinto.accounts_on_first_use = true\n";
      const other = await Server.start(server.program, { ini: rights });
      user.server = other;
      // The settings give alice rights, so nobody else can take her name.
      execFileSync(other.program, ["create-user", "--quiet", "--ini", `${other.folder}/quinto.ini`, "-u", "alice", "-p", "secret"]);
      try {
        await other.api("PUT", "/accounts/bob", { data: { password: "secret" } }, { user: "bob" });
        await other.orders("team", 1);
        await other.api("PUT", "/buckets/team/groups/staff", { data: { members: ["account:bob"] } });
        await other.api("PATCH", "/buckets/team/collections/orders", { permissions: { read: ["account:bob", "/buckets/team/groups/staff"] } });
        await other.api("PUT", "/buckets/own", undefined, { user: "bob" });
        await user.visit("#/users/account%3Abob");
        await user.page.getByRole("button", { name: "Look it up" }).click();
        await user.sees("team / staff");
        await user.page.getByRole("row", { name: "team / orders read given directly" }).waitFor();
        await user.page.getByRole("row", { name: "team / orders read group staff" }).waitFor();
        await user.page.getByRole("button", { name: "Remove all data" }).click();
        await user.page.getByRole("dialog").getByRole("textbox").fill("bob");
        await user.page.getByRole("dialog").getByRole("button", { name: "Remove all data" }).click();
        await user.message("All data of bob is removed.").waitFor();
        await other.api("GET", "/buckets/own", undefined, { status: 403 });
        await other.api("GET", "/accounts/bob", undefined, { user: "bob", status: 401 });
        const { data } = await other.json("/buckets/team/groups/staff");
        if (data.members.length) throw new Error(JSON.stringify(data));
      } finally {
        other.stop();
      }
    },
  },
  {
    name: "an administrator locks users out, also those without an account",
    async run(user, { program }) {
      const server = await Server.start(program, { ini: plain.replace("policies = account", "policies = account basicauth") });
      user.server = server;
      try {
        const { page } = user;
        const confirm = (name) => page.getByRole("dialog").getByRole("button", { name }).click();
        const headers = { authorization: `Basic ${btoa("bob:secret")}` };
        const bob = async () => (await (await fetch(`${server.url}/v1/`, { headers })).json()).user?.id;
        const stranger = await bob();
        await page.goto(linkOf(server));
        await page.getByRole("link", { name: "Users", exact: true }).click();
        await page.getByRole("link", { name: "Locked out" }).click();
        await user.sees("Nobody is locked out.");
        await page.getByRole("textbox", { name: "User" }).fill(stranger);
        await page.getByRole("button", { name: "Lock out" }).click();
        await confirm("Lock out");
        await page.getByRole("link", { name: stranger }).waitFor();
        if (await bob()) throw new Error("the lock does not hold");
        const found = await violations(page);
        await page.getByRole("link", { name: stranger }).click();
        await user.sees("This user is locked out since");
        found.push(...(await violations(page)));
        if (found.length) throw new Error(found.join("\n"));
        await page.getByRole("button", { name: "Unlock" }).click();
        await confirm("Unlock");
        await user.message("can sign in again.").waitFor();
        await fetch(`${server.url}/v1/sessions`, { method: "POST", headers });
        await page.getByRole("button", { name: "End all sessions" }).click();
        await confirm("End all sessions");
        await user.message("Ended: 1 session, 0 API keys, 0 passkeys.").waitFor();
      } finally {
        server.stop();
      }
    },
  },
  {
    name: "a new password ends all sessions, but not one's own work",
    async run(user) {
      const { page } = user;
      await user.visit("#/users/account%3Awim", "wim");
      await page.getByRole("button", { name: "New password" }).click();
      const password = await page.getByRole("dialog").getByLabel("Password", { exact: true }).inputValue();
      await page.getByLabel("Your current password").fill("secret");
      await page.getByRole("button", { name: "Change the password" }).click();
      await user.message("wim has a new password").waitFor();
      await page.goto(`${user.server.url}/v1/admin/#/users`);
      await page.getByRole("gridcell", { name: "wim" }).waitFor();
      const texts = await page.evaluate(() => document.documentElement.outerHTML);
      if (texts.includes("$2b$")) throw new Error("a hash is shown");
      const other = await user.newPage();
      await other.goto(`${user.server.url}/v1/admin/`);
      await user.signIn("wim", password, other);
      await other.getByRole("button", { name: "Signed in as wim" }).waitFor();
      await other.goto(`${user.server.url}/v1/admin/#/users/account%3Awim`);
      await other.getByRole("button", { name: "Delete", exact: true }).click();
      await other.getByLabel("Your current password").fill(password);
      await other.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
      await other.getByRole("button", { name: "Sign in", exact: true }).waitFor();
    },
  },
];
