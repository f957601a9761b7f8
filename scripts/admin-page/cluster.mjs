import { Server } from "../harness/server.mjs";

export default [
  {
    name: "without a leader reads go on, and a save is done when there is one again",
    async run(user, { program }) {
      const [server, ...others] = await Server.cluster(program);
      user.server = server;
      try {
        await user.until("there is a leader", () => server.orders("cluster", 2).then(() => true, () => false));
        await user.visit("#/data/cluster/orders/o0");
        await user.page.getByLabel("City").fill("Bergen");
        for (const node of others) node.process.kill("SIGSTOP");
        const number = user.page.getByLabel("Order number");
        await user.page.getByText("SO-1").click();
        await user.until("the other record is read", async () => (await number.inputValue().catch(() => "")) === "SO-1");
        await user.sees("The cluster has no leader.");
        await user.page.getByText("SO-0").click();
        await user.until("the draft is there", async () => (await number.inputValue()) === "SO-0");
        await user.page.getByRole("button", { name: "Save", exact: true }).click();
        await user.sees("Your changes are saved as soon as");
        for (const node of others) node.process.kill("SIGCONT");
        await user.message("Saved.").waitFor();
        await user.page.getByText("The cluster has no leader.").waitFor({ state: "detached" });
      } finally {
        for (const node of [server, ...others]) node.stop();
      }
    },
  },
  {
    name: "the leader is killed while a form is open: the save is done once, and the overview tells",
    async run(user, { program }) {
      const nodes = await Server.cluster(program);
      try {
        await user.until("there is a leader", () => nodes[0].orders("cluster", 1).then(() => true, () => false));
        const { leader } = await nodes[0].json("/__cluster__");
        const index = Number(leader.slice(1)) - 1;
        user.server = nodes[(index + 1) % 3];
        await user.visit("#/data/cluster/orders/o0");
        await user.page.getByLabel("City").fill("Bergen");
        nodes[index].kill();
        await user.page.getByRole("button", { name: "Save", exact: true }).click();
        await user.message("Saved.").waitFor();
        const { data } = await user.server.json("/buckets/cluster/history?target.data.address.city=Bergen");
        if (data.length !== 1) throw new Error(`${data.length} changes`);
        await user.visit("#/");
        await user.page.getByRole("link", { name: "Something is wrong in the cluster" }).click();
        await user.sees("2 of 3 ready");
      } finally {
        for (const node of nodes) node.stop();
      }
    },
  },
];
