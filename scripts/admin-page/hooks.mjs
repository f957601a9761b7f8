// The section Hooks, with real receivers.
import { createServer } from "node:http";
import { look, looks } from "./accessibility.mjs";
import { Folder, Receiver, signed } from "./receiver.mjs";
import { Server, accounts } from "../harness/server.mjs";

const secret = `whsec_${Buffer.alloc(32, 7).toString("base64")}`;

/** Starts a node with a webhook "mailer" and a program "printer". Alice is the operator, walt can only look. */
export async function start(user, { program }) {
  const folder = new Folder();
  const mailer = await Receiver.start();
  const ini = `${accounts.replace("kinto.plugins.history", "kinto.plugins.history quinto.webhooks")}
quinto.hooks_principals = account:alice
quinto.cluster_status_principals = account:walt
webhooks.allow_networks = 127.0.0.0/8
webhooks.ports = 1-65535
webhooks.ca_file = ${folder.at("cert.pem")}
event_listeners = mailer printer
event_listeners.mailer.use = quinto.webhook
event_listeners.mailer.url = ${mailer.url}
event_listeners.mailer.secret = ${secret}
event_listeners.mailer.resources = record
event_listeners.printer.use = quinto.exec
event_listeners.printer.command = ${folder.at("print")}
event_listeners.printer.resources = record
event_listeners.printer.bucket = papers
`;
  const secure = await Receiver.start(folder.tls());
  const server = await Server.start(program, { ini: ini.replace("1-65535", secure.port) });
  user.server = server;
  const stop = () => [server, mailer, secure, folder].forEach((part) => part.stop());
  for (const name of ["alice", "walt"]) await server.createUser(name);
  await user.until("the listeners are registered", async () => (await server.json("/__hooks__")).listeners?.length === 2);
  return { server, folder, mailer, secure, stop };
}

const row = (page, name) => page.getByRole("row").filter({ has: page.getByRole("link", { name, exact: true }) });

/** Runs a test with a node of its own. */
const withHooks = (run) => async (user, server, browser) => {
  const all = await start(user, server);
  try {
    await run(user, all, browser);
  } finally {
    all.stop();
  }
};

async function foreignSite(port) {
  const orders = `http://127.0.0.1:${port}/v1/__hooks__/mailer/pause`;
  const site = createServer((_, response) => {
    response.writeHead(200, { "Content-Type": "text/html" }).end(`<!doctype html><title>Foreign</title>
<form method="post" action="${orders}"><button>empty</button></form>
<form method="post" action="${orders}" enctype="text/plain"><input name='{"reason":"' value='"}'><button>text</button></form>`);
  });
  await new Promise((resolve) => site.listen(0, "localhost", resolve));
  return { site, orders, url: `http://localhost:${site.address().port}/` };
}

export default [
  {
    name: "hooks: a gatekeeper is named, also if there is no other hook",
    async run(user, { program }) {
      const gate = { use: "quinto.gatekeeper", url: "http://127.0.0.1:1/", secret };
      const lines = Object.entries(gate).map(([name, value]) => `event_listeners.gate.${name} = ${value}\n`);
      const ini = `${accounts}quinto.hooks_principals = account:alice\nevent_listeners = gate\n${lines.join("")}`;
      const server = (user.server = await Server.start(program, { ini }));
      try {
        await server.createUser("alice");
        await user.visit("#/hooks");
        await user.sees("A gatekeeper is asked before writes");
        await user.sees("No other hooks");
      } finally {
        server.stop();
      }
    },
  },
  {
    name: "hooks: on call at night, a receiver was down: find it, see why, send again",
    small: true,
    run: withHooks(async (user, { server, mailer }) => {
      mailer.status = 500;
      const records = await server.orders("night", 3);
      await user.until("the delivery has failed", async () => (await server.json("/__hooks__")).listeners.some(({ failing }) => failing));
      const page = await user.visit("#/");
      await page.getByRole("link", { name: /Hooks.*needs attention/ }).click();
      await row(page, "mailer").getByText("1 collection not delivered: receiver answered 500").waitFor();
      await page.getByRole("link", { name: "mailer", exact: true }).click();
      await user.sees("The receiver has a problem of its own.");
      await page.getByRole("region", { name: "Failing" }).getByRole("link", { name: "night / orders" }).waitFor();
      mailer.status = 204;
      await page.getByRole("button", { name: "Try now" }).click();
      await user.sees("Everything is delivered");
      await user.until("all changes have arrived", () => [0, 1, 2].every((i) => mailer.about(`${records}/o${i}`).length === 1));
      await page.getByRole("link", { name: "night / orders / o2" }).first().waitFor();
      await user.until("nothing needs attention", async () => !(await page.getByText("needs attention").count()));
    }),
  },
  {
    name: "hooks: pause with a reason, resume, test, and replay from a time",
    run: withHooks(async (user, { server, mailer }) => {
      const records = await server.orders("steered", 2);
      await user.until("both have arrived", () => mailer.taken.length === 2);
      const page = await user.visit("#/hooks");
      await row(page, "mailer").getByRole("button", { name: "Pause" }).click();
      await page.getByLabel("Reason").fill("reindexing");
      await page.keyboard.press("Enter");
      await row(page, "mailer").getByText("Paused by alice: “reindexing”").waitFor();
      await server.api("PUT", `${records}/waits`, { data: { number: "SO-2" } });
      await row(page, "mailer").getByRole("button", { name: "Resume" }).click();
      await user.until("the change has arrived", () => mailer.about(`${records}/waits`).length === 1);
      await row(page, "mailer").getByRole("button", { name: "Test" }).click();
      await user.message("mailer: the receiver took the test.").waitFor();
      await row(page, "mailer").getByRole("button", { name: "More actions for mailer" }).click();
      await page.getByRole("menuitem", { name: "Send old changes again" }).click();
      await page.getByRole("dialog").getByText("3 changes in 1 collection").waitFor();
      await page.getByRole("dialog").getByRole("button", { name: "Send again" }).click();
      await user.until("the changes have come again", () => mailer.about(`${records}/waits`).length === 2);
      const [first, second] = mailer.about(`${records}/waits`).map(({ headers }) => headers["webhook-id"]);
      if (first !== second) throw new Error("the id of a repeated change is new");
    }),
  },
  {
    name: "hooks: what was given up is selected and sent again",
    run: withHooks(async (user, { server, folder }) => {
      folder.broken = true;
      const records = await server.orders("papers", 2);
      const page = await user.visit("#/hooks/printer");
      const deadLetters = page.getByRole("region", { name: "Given up" });
      await deadLetters.getByText("papers / orders / o1").waitFor();
      const send = async (change) => {
        await deadLetters.getByRole("row").filter({ hasText: change }).getByRole("checkbox").check();
        await deadLetters.getByRole("button", { name: "Send 1 again" }).click();
      };
      await send("orders / o0");
      await page.getByText(/1 change failed again:.*no paper/).waitFor();
      folder.broken = false;
      await send("orders / o0");
      await user.message("1 change was delivered.").waitFor();
      if (!folder.printed.includes(`${records}/o0`)) throw new Error(folder.printed);
      await deadLetters.getByRole("link", { name: "Open record" }).click();
      await page.getByLabel("Order number").waitFor();
      if (!page.url().endsWith("#/data/papers/orders/o1")) throw new Error(page.url());
    }),
  },
  {
    name: "hooks: a page of another site can give no orders",
    small: true,
    run: withHooks(async (user, { server }) => {
      const { site, orders, url } = await foreignSite(server.port);
      const { page } = user;
      try {
        // The browser remembers the operator's credentials, and adds them to all requests to the server.
        await page.goto(`http://alice:secret@127.0.0.1:${server.port}/v1/__hooks__`);
        const again = await page.goto(`${server.url}/v1/__hooks__`);
        if (!(await again.json()).operator) throw new Error("the browser has forgotten the credentials");
        for (const name of ["empty", "text"]) {
          await page.goto(url);
          const answered = page.waitForResponse(orders);
          await page.getByRole("button", { name }).click();
          const status = (await answered).status();
          if (status !== 403) throw new Error(`the form "${name}" got ${status}`);
          await page.waitForURL(orders);
        }
        await page.goto(url);
        await page.evaluate((to) => fetch(to, { method: "POST", mode: "no-cors", credentials: "include" }), orders);
        const headers = { "Content-Type": "application/x-www-form-urlencoded" };
        await server.api("POST", "/__hooks__/mailer/pause", "", { headers, status: 415 });
        await server.api("POST", "/__hooks__/mailer/pause", undefined, { status: 415 });
        const { listeners } = await server.json("/__hooks__/mailer");
        if (listeners[0].state !== "delivering" || listeners[0].paused) throw new Error(JSON.stringify(listeners));
      } finally {
        site.close();
        site.closeAllConnections();
      }
    }),
  },
  {
    name: "hooks: a webhook of a collection is added, signs with the secret that was shown, is changed and deleted",
    run: withHooks(async (user, { server, secure }) => {
      const records = await server.orders("declares");
      const page = await user.visit("#/hooks");
      await page.getByRole("link", { name: "Add a webhook" }).click();
      await page.getByLabel("Where").selectOption({ label: "In a bucket or a collection, without a restart" });
      await page.getByLabel("Bucket or collection").selectOption("declares/orders");
      await page.getByRole("button", { name: "Continue" }).click();
      await page.getByLabel("Name").fill("search");
      await page.getByLabel("URL").fill(secure.url);
      await page.getByRole("button", { name: "Save" }).click();
      const shown = await page.getByLabel("Secret", { exact: true }).textContent();
      await page.getByRole("button", { name: "Done" }).click();
      await server.api("PUT", `${records}/a`, { data: { number: "SO-1" } });
      await user.until("the change has arrived", () => secure.about(`${records}/a`).length === 1);
      if (!signed(secure.taken[0], shown)) throw new Error("the message is not signed with the secret that was shown");
      if ((await server.text("/buckets/declares/collections/orders")).includes("whsec_")) throw new Error("the secret can be read");
      await page.getByRole("link", { name: "Edit" }).click();
      await page.getByLabel("created").uncheck();
      await page.getByRole("button", { name: "Save" }).click();
      await user.message("The webhook search is saved.").waitFor();
      const { data } = await server.json("/buckets/declares/collections/orders");
      if (data.quinto.webhooks.search.actions.join() !== "update,delete" || !data.schema) throw new Error(JSON.stringify(data));
      await page.getByRole("button", { name: "Delete" }).click();
      await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
      await user.sees("No webhooks yet");
      await user.until("it is forgotten", async () => (await server.json("/__hooks__")).listeners.length === 2);
    }),
  },
  {
    name: "hooks: who may only look sees no buttons, and others do not see the section",
    run: withHooks(async (user) => {
      await user.visit("#/hooks", "walt");
      await row(user.page, "mailer").waitFor();
      if (await row(user.page, "mailer").getByRole("button").count()) throw new Error("there are buttons");
      const page = await user.newPage();
      const answered = page.waitForResponse(/__hooks__$/);
      await user.visit("#/", "bob", page);
      if ((await answered).status() !== 403) throw new Error("bob can see the listeners");
      if (await page.getByRole("link", { name: "Hooks" }).count()) throw new Error("bob sees the section");
      await user.visit("#/hooks", "bob", page);
      await user.sees("quinto.hooks_principals = account:NAME", page);
    }),
  },
  ...Object.keys(looks).map((name) => ({
    name: `hooks: all screens are accessible, ${name}`,
    run: withHooks(async (user, { server, mailer, secure, folder }, browser) => {
      mailer.status = 500;
      folder.broken = true;
      await server.orders("papers", 3);
      const webhooks = { search: { url: secure.url, secret } };
      await server.api("PATCH", "/buckets/papers", { data: { quinto: { webhooks } } });
      await look(server, browser, user.patience, name, {
        "#/hooks": "not delivered",
        "#/hooks/mailer": "Newest deliveries",
        "#/hooks/printer": "Given up",
        "#/hooks?add=yes": "URL of the receiver",
        "#/data/papers/-/webhooks": "Sends to",
        "#/data/papers/orders/-/webhooks?add=yes": "New webhook",
      });
    }),
  })),
];
