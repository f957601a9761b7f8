// The example notes, and a search for its words in all that the nodes have.
import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import { example, exec, Person, sampled, scratch } from "./stage.mjs";
import { until } from "../harness/until.mjs";

const newWord = () => String.fromCharCode(...Array.from({ length: 16 }, () => randomInt(97, 123)));

/** A word as it is, and as it would be at any position within base64. */
const spellings = (word) => [
  word,
  ...[0, 1, 2].map((skip) => Buffer.from(word.slice(skip, skip + 12)).toString("base64url")),
];

const filesIn = (folder) =>
  fs.readdirSync(folder, { recursive: true }).map((name) => join(folder, name))
    .filter((path) => fs.statSync(path).isFile());

/**
 * Stops the nodes, and returns their files by place. The database and its backups can be compressed,
 * so each backup is also restored and exported as JSON. The Raft log has every version, uncompressed.
 */
async function places(world, cluster) {
  const quinto = (...args) => exec(world.quinto, args);
  const all = {};
  await Promise.all(cluster.nodes.map(async ({ name, ini }) => {
    const folder = scratch(world);
    const [backup, restored, exported] = ["a.backup", "data", "a.jsonl"].map((f) => join(folder, f));
    await quinto("backup", "--ini", ini, "--to", backup);
    await quinto("restore", "--ini", ini, "--data", restored, "--from", backup);
    await quinto("export", "--ini", ini, "--data", restored, "--to", exported);
    all[`backup of ${name}`] = [backup];
    all[`unpacked backup of ${name}`] = [exported];
  }));
  for (const node of cluster.nodes) await node.kill();
  for (const { name, folder } of cluster.nodes) {
    const files = filesIn(join(folder, "data"));
    all[`Raft log of ${name}`] = files.filter((path) => path.endsWith("/raft.db"));
    all[`data of ${name}`] = files.filter((path) => !path.endsWith("/raft.db"));
    all[`messages of ${name}`] = [join(folder, "log")];
  }
  return all;
}

/** Fails if a secret is anywhere, or if the same search misses what was not encrypted. */
async function search(world, cluster, secrets) {
  // Several, because compression or the end of a block can cut one of them.
  const controls = Array.from({ length: 5 }, newWord);
  await cluster.heal();
  await cluster.api("POST", "/buckets/default/collections/plain/records", { data: { controls } }, "alice");
  const all = await places(world, cluster);
  for (const [place, files] of Object.entries(all)) {
    const plain = place.startsWith("messages") ? cluster.urls : controls; // messages quote no records
    const found = async (words) => {
      const patterns = words.flatMap(spellings).flatMap((text) => ["-e", text]);
      const grep = await exec("grep", ["-lF", ...patterns, ...files]).catch((error) => error);
      assert.ok(!grep.code || grep.code === 1, grep.stderr);
      return grep.stdout;
    };
    assert.ok(await found(plain), `the search finds nothing in the ${place}`);
    assert.equal(await found(secrets), "", `a secret is in the ${place}`);
  }
  const count = Object.keys(all).length;
  world.note(`0 of ${secrets.length} secret words in ${count} places; a plain word was found in each.`);
}

const PHRASE = "Passphrase or recovery code";
const reads = (person, label, text) =>
  until(`${label} is ${text}`, async () => (await person.field(label).inputValue()) === text);

async function notes(world) {
  const cluster = await example(world, "notes");
  const secrets = [];
  const secret = () => secrets[secrets.push(newWord()) - 1];
  const [alice, bob] = await Promise.all(["alice", "bob"].map(async (name) => {
    const person = await Person.at(world, cluster.url);
    await person.join(name);
    await person.sees("your notes are gone");
    if (name === "alice") await person.inspect("notes-unlock");
    await person.enter(PHRASE, (person.phrase = secret()));
    await person.press("I have written it down");
    person.code = await person.page.locator("#code").textContent();
    secrets.push(person.code, person.code.replaceAll("-", ""));
    return person;
  }));
  await alice.press("New note");
  await alice.field("Title").pressSequentially(secret());
  await alice.enter("Share with", "bob");
  await alice.button("Remove bob").waitFor();
  await bob.press("Look for shared notebooks");
  await bob.open("alice-notes");
  await reads(bob, "Title", secrets.at(-1));
  await bob.sees(await alice.page.locator("#fingerprint").textContent());

  // Both edit one note: Bob without a network, and Alice while the leader dies.
  const [title, text] = [secret(), secret()];
  await bob.installed();
  await bob.device.setOffline(true);
  await bob.field("Text").fill(text);
  await bob.stored(1);
  await bob.page.reload();
  await bob.enter(PHRASE, bob.phrase);
  await reads(bob, "Text", text);
  await Promise.all([alice.field("Title").fill(title), cluster.killLeader()]);
  await alice.state("live");
  await bob.device.setOffline(false);
  await reads(alice, "Text", text);
  await reads(bob, "Title", title);
  await alice.inspect("notes");

  await alice.press("Remove bob");
  await bob.state("refused");
  const last = secret();
  await alice.field("Text").fill(last);

  // On a new device, Alice has forgotten her passphrase.
  const phone = await Person.at(world, cluster.nodes.find(({ running }) => running).url);
  await phone.join("alice", "Sign in");
  await phone.enter(PHRASE, "was it this one?");
  await phone.sees("Wrong passphrase");
  await phone.enter(PHRASE, alice.code.toLowerCase().replaceAll("-", " "));
  await reads(phone, "Text", last);
  await phone.enter("New passphrase", secret());
  await phone.sees("Your passphrase is changed.");
  await phone.page.reload();
  await phone.enter(PHRASE, secrets.at(-1));
  await reads(phone, "Title", title);
  await phone.press("Sign out");
  await phone.sees("Create account");

  for (const { device } of [alice, bob, phone]) await device.close();
  await search(world, cluster, secrets);
}

export default [
  { name: "shared and recovered, and no word in data, logs or backups", small: sampled(3, 5), run: notes },
];
