import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { violations } from "../harness/axe.mjs";
import { accounts, Server } from "../harness/server.mjs";

const source = "/buckets/drafts/collections/flags";
const destination = "/buckets/published/collections/flags";

/** Runs a test on a node where bob edits, and alice reviews. */
const withSigner = (name, test) => async (user, usual) => {
  const settings = String(execFileSync(usual.program, ["create-signing-key", "--collection", "flags", "--out", `${usual.folder}/${name}.pem`]));
  const server = (user.server = await Server.start(usual.program, { ini: accounts.replace("includes =", "includes = kinto_remote_settings") + settings }));
  const bob = (method, path, data) => server.api(method, path, { data }, { user: "bob" });
  try {
    await server.api("GET", "/");
    await bob("PUT", "/buckets/drafts");
    await bob("PUT", source);
    await bob("PATCH", "/buckets/drafts/groups/flags-reviewers", { members: ["account:alice"] });
    const propose = async (data) => {
      await bob("PUT", `${source}/records/dark`, data);
      await bob("PATCH", source, { status: "to-review", last_editor_comment: "Please" });
    };
    await test(user, server, { bob, propose, key: settings.trim().split(" ").at(-1) });
  } finally {
    await user.page.goto("about:blank");
    server.stop();
  }
};

export default [
  {
    name: "reviews: only what was shown is approved; the rest is declined, asked for again and rolled back",
    small: true,
    run: withSigner("reviews", async (user, server, { bob, propose }) => {
      await propose({ percent: 10 });
      const page = await user.visit("#/reviews");
      const press = async (name) => {
        await page.getByRole("button", { name }).click();
        await page.getByRole("dialog").getByRole("button", { name }).click();
      };
      const waiting = page.getByRole("region", { name: "Waiting for your review" }).getByRole("link", { name: "drafts/flags" });
      await waiting.waitFor();
      assert.deepEqual(await violations(page), []);
      await waiting.click();
      await user.sees("Editor: Please");
      await propose({ percent: 99 });
      await press("Approve");
      await user.message("has changed").waitFor();
      assert.deepEqual((await server.json(`${destination}/records`)).data, []);
      await page.locator("ins", { hasText: "99" }).waitFor();
      await press("Approve");
      await user.sees("Published.");
      await bob("PATCH", "/buckets/drafts/groups/flags-editors", { members: ["account:alice", "account:bob"] });
      await propose({ percent: "99" });
      await page.reload();
      assert.equal(await page.locator("dd").innerText(), '99 "99"');
      assert.deepEqual(await violations(page), []);
      await page.getByLabel("Comment").fill("Not a number");
      await page.getByRole("button", { name: "Decline" }).click();
      await user.sees("Reviewer: Not a number");
      await page.getByRole("button", { name: "Request a review" }).click();
      await user.sees("alice has asked");
      assert.equal(await page.getByRole("button", { name: "Approve" }).count(), 0);
      await press("Roll back");
      await user.sees("0 changes");
      assert.equal((await server.json(`${source}/records/dark`)).data.percent, 99);
      // After a restore, only an approval may mend the signature of a collection without changes.
      await page.getByRole("button", { name: "Request a review" }).waitFor();
      assert.equal(await page.getByRole("button", { name: "Roll back" }).count(), 0);
      await user.visit("#/data/drafts/flags/-/settings");
      await page.getByRole("button", { name: /^Delete/ }).click();
      await user.sees("Its published copy is emptied");
    }),
  },
  {
    name: "reviews: a browser verifies what is approved, and keeps it",
    small: true,
    run: withSigner("published", async ({ page }, server, { propose, key }) => {
      await propose({ text: "é 😀" });
      await server.api("PATCH", source, { data: { status: "to-sign" } });
      const code = readFileSync(new URL("../../clients/js/dist/published.js", import.meta.url));
      const site = createServer(({ url }, out) => out.writeHead(200, { "content-type": url === "/" ? "text/html" : "text/javascript" }).end(url === "/" ? "" : code));
      await new Promise((done) => site.listen(0, "127.0.0.1", done).unref());
      for (const call of ["sync", "load"]) {
        await page.goto(`http://127.0.0.1:${site.address().port}/`);
        const options = JSON.stringify({ url: `${server.url}/v1${destination}`, keys: [key] });
        assert.equal(await page.evaluate(`import("/published.js").then((m) => m.published(${options}).${call}()).then((copy) => copy.records[0].text)`), "é 😀");
        server.kill();
      }
      site.close();
    }),
  },
  {
    name: "reviews: a browser keeps no bad answer of a cache, and verifies in a sandbox too",
    run: withSigner("cached", async ({ page }, server, { propose, key }) => {
      await propose({ text: "good" });
      await server.api("PATCH", source, { data: { status: "to-sign" } });
      const code = readFileSync(new URL("../../clients/js/dist/published.js", import.meta.url));
      let changeset = "<html>";
      const site = createServer(({ url }, out) => {
        const [type, body] = url === "/published.js" ? ["text/javascript", code] : ["text/html", url.includes("changeset") ? changeset : ""];
        const sandbox = url === "/sandbox" && { "content-security-policy": "sandbox allow-scripts" };
        out.writeHead(200, { "content-type": type, "cache-control": "max-age=31536000", "access-control-allow-origin": "*", ...sandbox }).end(body);
      });
      await new Promise((done) => site.listen(0, "127.0.0.1", done).unref());
      const url = `http://127.0.0.1:${site.address().port}`;
      const options = `{ url: "${url}/c", keys: ["${key}"], storage: { getItem() {}, setItem() {} } }`;
      const sync = () => page.evaluate(`import("${url}/published.js").then((m) => m.published(${options}).sync()).then((copy) => copy.records[0].text, (e) => e.reason ?? e.name)`);
      await page.goto(url);
      assert.equal(await sync(), "altered");
      changeset = await server.text(`${destination}/changeset?_expected=0`);
      assert.equal(await sync(), "good");
      await page.goto(`${url}/sandbox`);
      assert.equal(await sync(), "good");
      site.close();
    }),
  },
];
