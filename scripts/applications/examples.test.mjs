// The examples plain, react and tracker, as their users see them.
import assert from "node:assert/strict";
import { freePort } from "../harness/cluster.mjs";
import { mailbox } from "./mailbox.mjs";
import { pushService } from "./push-service.mjs";
import { example, NO_PUSH, Person, root, sampled, scratch, terminal } from "./stage.mjs";
import { until } from "../harness/until.mjs";

const TASKS = ".lines label span";

/** Both have the same empty list open. It ends with the first node down. */
async function workTogether(cluster, alice, bob) {
  const titles = [];
  async function add(person, ...texts) {
    titles.push(...texts);
    for (const text of texts) await person.enter("New task", text);
  }
  const agree = () => Promise.all([alice, bob].map((person) => person.lists(TASKS, titles)));

  for (const person of [alice, bob]) await person.state("live");
  await Promise.all([
    add(alice, "Buy milk", "Call the plumber", "Water the plants"),
    add(bob, "Book the train", "Return <b>the</b> books", "Bake bread"),
    bob.sees("Buy milk").then(() => cluster.killLeader()),
  ]);
  await agree();
  for (const person of [alice, bob]) await person.state("live");

  // The node that served the page goes too, so that only the service worker can bring it back.
  await bob.installed();
  await bob.device.setOffline(true);
  if (cluster.nodes[0].running) await cluster.heal();
  await cluster.nodes[0].kill();
  await add(bob, "Written in a tunnel");
  await bob.field("Buy milk").press("Space");
  await bob.stored(2);
  await bob.page.reload();
  await bob.state("offline, 2 to send");
  await bob.lists(TASKS, titles);
  await alice.press("Delete Bake bread");
  titles.splice(titles.indexOf("Bake bread"), 1);
  await bob.device.setOffline(false);
  await agree();
  await until("Alice sees the tick", () => alice.field("Buy milk").isChecked());
  await bob.state("live");
}

async function plain(world) {
  const cluster = await example(world, "plain");
  const alice = await Person.at(world, cluster.url);
  await alice.sees("Create account");
  await alice.inspect("plain-sign-in");
  await alice.join("alice");
  const bob = await Person.at(world, await alice.invite("Invite by link"));
  await bob.field("Name").fill("alice");
  await bob.enter("Password", "a guess");
  await bob.sees("Wrong name or password.");
  await bob.join("bob");
  await bob.press("Accept invitation");
  await bob.open("alice-tasks");
  await workTogether(cluster, alice, bob);
  await bob.inspect("plain");
  await bob.press("Sign out");
  await bob.sees("Create account");
}

/** The kept page had the policy of a node that knew only itself, and could not reach the others. */
async function powerCut(world) {
  const cluster = await example(world, "plain");
  const [first] = cluster.nodes;
  const alice = await Person.at(world, cluster.url);
  await alice.join("alice");
  await alice.state("live");
  await alice.installed();
  for (const node of cluster.nodes) await node.kill();
  const healthy = first.start();
  await until("the first node serves the page", async () => (await fetch(first.url)).ok);
  await alice.page.reload();
  await Promise.all([healthy, cluster.heal()]);
  await alice.state("live");
  await first.kill();
  await alice.enter("New task", "From the open page");
  await alice.lists(TASKS, ["From the open page"]);
  await alice.state("live");
  await alice.page.reload();
  await alice.lists(TASKS, ["From the open page"]);
  await alice.state("live");
}

async function signUp(person, name, email = "") {
  await person.press("I am new here");
  await person.field("Email (optional)").fill(email);
  await person.join(name);
}

async function react(world) {
  const [mails, push] = [await mailbox(world), await pushService(world)];
  const cluster = await example(world, "react", (url) => ({
    ...mails.settings,
    "quinto.confirm_needs_credentials": "true",
    "mail.default_sender": "tasks@example.com",
    "quinto.app_urls": `${url}/`,
  }));
  const alice = await Person.at(world, cluster.url);
  await alice.sees("I am new here");
  await alice.inspect("react-sign-in");
  await signUp(alice, "alice", "alice@example.com");
  const phone = await Person.at(world, await mails.link("alice@example.com", "validate"));
  await phone.enter("Password of alice", "not hers");
  await phone.sees("Wrong password.");
  await alice.page.goto(await mails.link("alice@example.com", "validate"));
  await alice.press("Confirm address");
  await alice.enter("Name or email", "bob@example.com");

  const bob = await Person.at(world, await mails.link("bob@example.com", "invite"), push.prepare);
  await signUp(bob, "bob");
  await bob.press("Accept invitation");
  await bob.open("alice-tasks");
  await bob.press("Notify me of changes");
  await bob.sees("Stop notifications");
  await workTogether(cluster, alice, bob);
  assert.equal((await push.shown(bob, "Something new")).title, "alice-tasks");
  await bob.inspect("react");

  // Bob loses the list, also the tasks that he wrote. What he has typed meanwhile is not dropped.
  await bob.device.setOffline(true);
  await bob.enter("New task", "Too late");
  await alice.field("Access").selectOption("no access");
  await alice.enter("Name or email", "bob");
  await alice.sees("bob has no access now.");
  await bob.device.setOffline(false);
  await bob.sees("This list is not shared with you.");
  await bob.sees("Too late was not saved");
  await bob.press("Discard");
  await bob.lists(TASKS, []);

  await cluster.heal();
  // The sign-out ends only when the link is open, and must leave it there.
  await alice.page.route("**/sessions/current", async (route) => {
    await alice.field("New password").waitFor();
    await route.continue();
  });
  await alice.press("Sign out");
  await alice.press("I forgot my password");
  await alice.enter("Name", "alice");
  await alice.page.goto(await mails.link("alice@example.com", "reset"));
  await alice.page.getByText("Your address is confirmed.").waitFor({ state: "detached" });
  await alice.enter("New password", "battery staple");
  await alice.sees("Written in a tunnel");
}

async function tracker(world) {
  const cluster = await example(world, "tracker");
  const ann = await Person.at(world, cluster.url);
  await signUp(ann, "ann");
  await ann.enter("Name of the team", "trip");
  const links = {};
  for (const name of ["ben", "cleo"]) links[name] = await ann.invite("Invite a manager");
  for (const name of ["dan", "eva"]) links[name] = await ann.invite("Invite a member");
  const [ben, cleo, dan, eva] = await Promise.all(Object.entries(links).map(async ([name, link]) => {
    const person = await Person.at(world, link);
    await signUp(person, name);
    await person.press("Accept invitation");
    await person.state("live");
    return person;
  }));
  const all = (step) => Promise.all([ann, ben, cleo, dan, eva].map(step));
  const card = ({ page }, name) => page.getByRole("article", { name });
  const unfold = (person, name) => person.activate(card(person, name).locator("summary"));

  const titles = ["Hut by the lake", "Rent bicycles", "Pick a date"];
  const [hut, bicycles, date] = titles;
  await Promise.all([ann, ben, cleo].map((person, i) => person.enter("New issue", titles[i])));
  await all((person) => person.lists("h3", titles));
  await all((person) => unfold(person, hut));
  const file = { name: "lake.png", mimeType: "image/png", buffer: await ben.picture() };
  await ben.field("Picture", card(ben, hut)).setInputFiles(file);
  const seesPicture = ({ page }) =>
    until("the picture shows", () => page.locator("img").evaluate((image) => image.naturalWidth));
  await ben.device.setOffline(true);
  await ben.press("Upload", card(ben, hut));
  await ben.sees("1 to send");
  await seesPicture(ben);
  await ben.device.setOffline(false);
  await all(seesPicture);

  const comments = ["It sleeps six.", "I took this last year.", "Count me in!", "Dogs?", "I can drive."];
  await eva.device.setOffline(true);
  await Promise.all([
    all((person, i) => person.enter("Your comment", comments[i], card(person, hut))),
    cluster.killLeader(),
  ]);
  await eva.sees("1 to send");
  await eva.device.setOffline(false);
  await all((person) => person.lists("article li span", comments));
  for (const [person, title, column] of [[ben, bicycles, "doing"], [cleo, date, "done"]]) {
    await unfold(person, title);
    await person.press(`Move to ${column}`, card(person, title));
    await dan.lists(`[aria-label=${column}] h3`, [title]);
  }

  // The server enforces the roles, not only the page.
  const lists = `/buckets/${new URL(ann.page.url()).searchParams.get("team")}/collections`;
  assert.equal(await dan.button("Move to done").count(), 0);
  const closed = { data: { title: "Closed", status: "done" } };
  await assert.rejects(cluster.api("POST", `${lists}/issues/records`, closed, "dan"), { status: 403 });
  const { data } = await cluster.api("GET", `${lists}/comments/records?author=account:eva`, undefined, "dan");
  const others = `${lists}/comments/records/${data[0].id}`;
  await assert.rejects(cluster.api("DELETE", others, undefined, "dan"), { status: 403 });

  // Eva votes and orders without a network, while others buy the last mugs.
  await eva.device.setOffline(true);
  await all((person) => person.press("Vote", card(person, hut)));
  await Promise.all([ben, cleo, dan, eva].map((person) => person.press("Buy Mug")));
  await ann.sees("0 left");
  await eva.device.setOffline(false);
  await eva.sees("was not saved: Sold out.");
  await all((person) => person.sees("votes: 5"));
  await ann.press("Add five");
  await eva.sees("5 left");
  await eva.press("Try again");
  await ann.sees("4 left");

  await ann.page.evaluate(() => dispatchEvent(new Event("focus")));
  await ann.press("Remove ben");
  await ann.button("Remove ben").waitFor({ state: "detached" });
  await cleo.enter("New issue", "A present for Ben");
  await dan.sees("A present for Ben");
  await ben.sees("You are not a member of this team.");
  await assert.rejects(cluster.api("GET", `${lists}/issues/records`, undefined, "ben"), { status: 403 });
  await ann.inspect("tracker-manager");
  await unfold(cleo, hut);
  if (!world.small) await cleo.inspect("tracker");
}

async function oneCommand(world) {
  for (const name of ["plain", "react", "notes", "tracker"]) {
    const env = { PORT: await freePort(), DATA: scratch(world), QUINTO_BIN: world.quinto };
    const stop = terminal(world, `examples/run ${name}`, root, env);
    const url = `http://127.0.0.1:${env.PORT}`;
    await until(`${name} runs`, async () => (await fetch(`${url}/v1/__heartbeat__`)).ok);
    const alice = await Person.at(world, url);
    await (["react", "tracker"].includes(name) ? signUp(alice, "alice") : alice.join("alice"));
    if (name === "tracker") await alice.enter("Name of the team", "plans");
    if (name === "notes") {
      await alice.enter("Passphrase or recovery code", "seven herons cross the lake");
      await alice.press("I have written it down");
    }
    await alice.state("live");
    if (name === "react") {
      const port = await freePort();
      terminal(world, `npm run dev -- --port ${port}`, `${root}/examples/react`, { QUINTO_URL: url });
      await until("Vite runs", () => fetch(`http://localhost:${port}`));
      await alice.page.goto(`http://localhost:${port}`);
      await alice.join("alice", "Sign in");
      await alice.state("live");
    }
    await alice.device.close();
    await stop();
  }
}

export default [
  { name: "plain, with an invitation, killed nodes and no network", small: sampled(0, 5), run: plain },
  { name: "react, the same with mails and a notification", small: sampled(1, 5), run: react, notFirefox: NO_PUSH },
  { name: "tracker, with five people, of whom one is removed", small: sampled(2, 5), run: tracker },
  { name: "a page that was opened after a power cut reaches all nodes", run: powerCut },
  { name: "each starts with one command", run: oneCommand },
];
