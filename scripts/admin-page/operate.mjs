// The sections Cluster, Backups, Settings, Log and Audit, with three real nodes.
import { violations } from "../harness/axe.mjs";
import { Server } from "../harness/server.mjs";
import { User } from "./user.mjs";

/** Fails if axe finds something on the screen as it is. */
async function mustBeAccessible(user) {
  const found = await violations(user.page);
  if (found.length) throw new Error(found.join("\n"));
}

async function choose(user, node, item) {
  await user.page.getByRole("button", { name: `Actions for ${node}` }).click();
  await user.page.getByRole("menuitem", { name: item }).click();
  return user.page.getByRole("dialog");
}

/** Returns the status once it fits. */
async function statusWhen(user, what, fits) {
  let status;
  await user.until(what, async () => {
    status = await user.server.json("/__cluster__").catch(() => null);
    return status && fits(status);
  });
  return status;
}

export default [
  {
    name: "leadership is handed over, a removal without a majority is refused, and reads go on without a leader",
    async run(_, { program }, browser) {
      const nodes = await Server.cluster(program);
      const user = await User.open(browser, nodes[0], 60_000);
      try {
        const { leader } = await statusWhen(user, "all nodes are ready", ({ leader, members }) => leader && members.length === 3 && members.every(({ ready }) => ready));
        await nodes[0].orders("kept", 1);
        await user.visit("#/cluster");
        await user.sees("3 of 3 ready");
        await user.sees("one node may be away");
        await mustBeAccessible(user);

        await user.page.getByRole("button", { name: "Hand over" }).click();
        await user.page.getByRole("dialog").getByRole("button", { name: "Hand over" }).click();
        await user.message("leads, after").waitFor();
        const now = await statusWhen(user, "another node leads", (status) => status.leader && status.leader !== leader);

        // The browser's node and the leader stay. Of three nodes, two are left.
        if (now.leader === "n1") {
          await (await choose(user, "n2", "Make it the leader")).getByRole("button", { name: "Hand over" }).click();
          await statusWhen(user, "n2 leads", (status) => status.leader === "n2");
        }
        const { leader: last } = await statusWhen(user, "there is a leader", (status) => status.leader && status.leader !== "n1");
        const away = nodes[last === "n2" ? 2 : 1];
        away.process.kill("SIGSTOP");
        await user.sees("no answer");
        await user.sees("no node may be away");
        await user.page.getByText("What it means").first().click();
        await user.sees("The node does not answer on the cluster port.");
        const question = await choose(user, last, "Remove it…");
        await question.getByText("The cluster will refuse this").waitFor();
        await mustBeAccessible(user);
        await question.getByRole("textbox").fill(last);
        await question.getByRole("button", { name: "Remove" }).click();
        await user.message("no living majority would be left").waitFor();

        for (const node of nodes.slice(1)) node.process.kill("SIGSTOP");
        await user.sees("No leader: nobody can write");
        await user.sees("a majority is missing");
        await mustBeAccessible(user);
        await user.visit("#/data/kept/orders/o0");
        await user.page.getByLabel("Order number").waitFor();
        user.mustBeQuiet();
      } finally {
        await user.close();
        for (const node of nodes) node.stop();
      }
    },
  },
  {
    name: "settings and log of all nodes are shown, without secrets, also without a leader",
    async run(user, { program }) {
      const nodes = await Server.cluster(program, ["", "kinto.paginate_by = 77\nmail.password = hush-hush\n"]);
      const { page } = user;
      user.server = nodes[0];
      try {
        await statusWhen(user, "all nodes are ready", ({ members }) => members.filter(({ ready }) => ready).length === 3);
        await user.visit();
        await page.getByRole("link", { name: "Settings" }).click();
        const setting = (name) => page.locator("dl > div").filter({ has: page.getByText(name, { exact: true }) });
        await setting("paginate_by").getByText("n2: 77 from the file").waitFor();
        await setting("paginate_by").getByText("Differs from the leader").waitFor();
        await setting("mail.password").getByText("n2: set, not shown").waitFor();
        if ((await nodes[0].text("/__settings__")).includes("hush")) throw new Error("a secret was sent");
        await page.getByLabel("Find a setting").fill("batch max");
        await user.sees("25 by default");
        await user.sees("run quinto reload");

        await page.getByRole("link", { name: "Log" }).click();
        await user.sees("entering leader state");
        await page.getByLabel("Level").selectOption("warn");
        await page.getByText("entering leader state").first().waitFor({ state: "detached" });
        await nodes[2].api("POST", "/__cluster__/members/nobody/remove", {}, { status: 404 });
        const line = page.getByRole("listitem").filter({ hasText: "on=nobody" }).getByText("n3", { exact: true });
        await line.waitFor();
        for (const node of nodes.slice(1)) node.kill();
        await user.sees("n3 does not answer, or");
        await line.waitFor(); // the last words of a node stay
      } finally {
        for (const node of nodes) node.stop();
      }
    },
  },
  {
    name: "the audit logs of all nodes are searched, and a node that does not answer is named",
    async run(user, { program }) {
      const nodes = await Server.cluster(program);
      const { page } = user;
      user.server = nodes[0];
      try {
        await statusWhen(user, "all nodes are ready", ({ members }) => members.filter(({ ready }) => ready).length === 3);
        await nodes[2].api("POST", "/__cluster__/members/nobody/remove", {}, { status: 404 });
        await user.visit("#/audit");
        const events = page.getByRole("region", { name: "Audit log" }).getByRole("listitem");
        await events.filter({ hasText: "sign-in" }).first().waitFor();
        await mustBeAccessible(user);
        await page.getByLabel("Find in the audit log").fill("nobody");
        await page.getByLabel("Result").selectOption("failed");
        await user.until("one event is left", async () => (await events.count()) === 1);
        await events.getByText("n3", { exact: true }).waitFor();
        await page.getByLabel("Before").fill("2020-01-02T03:04");
        await user.sees("There are no such events.");
        nodes[2].kill();
        await page.getByRole("button", { name: "Search again" }).click();
        await user.sees("Events of n3 can be missing");
      } finally {
        for (const node of nodes) node.stop();
      }
    },
  },
  {
    name: "a backup is made and checked",
    async run(user) {
      await user.visit("#/backups");
      await user.sees("Last good backup");
      const rows = user.page.locator(".backups tbody tr");
      await rows.first().waitFor();
      await user.page.getByRole("button", { name: "Back up now" }).click();
      await user.message("A backup has begun.").waitFor();
      await user.until("there are two", async () => (await rows.count()) > 1);
      await rows.last().getByRole("button", { name: "Check the backup" }).click();
      await rows.last().getByText("now", { exact: true }).waitFor();
      await user.page.getByLabel("Date and time").fill("2026-01-02T03:04:05");
      await user.sees("--to 2026-01-02T");
    },
  },
  {
    name: "users who may not see the cluster have no such sections",
    async run(user, { program }) {
      const server = await Server.start(program, { operators: "account:nobody" });
      try {
        user.server = server;
        await user.visit();
        await user.sees("Nothing is shared with you");
        const sections = await user.page.locator(".sections a").allInnerTexts();
        if (sections.some((name) => /Cluster|Backups|Settings|Log|Audit/.test(name))) throw new Error(sections.join());
      } finally {
        server.stop();
      }
    },
  },
];
