// Signing in with real providers, by the code of docs/how-to/sign-in-with-a-provider.md.
import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { codeOf } from "../harness/authenticator.mjs";
import { freePort, password } from "../harness/cluster.mjs";
import { until } from "../harness/until.mjs";
import { oauthServer } from "./oauth-server.mjs";
import { blocksOf, Person, root, scratch, serve, terminal } from "./stage.mjs";
import { dist } from "./world.mjs";

const [BEGIN, FINISH, LINK] = blocksOf("how-to/sign-in-with-a-provider.md").filter(({ language }) => language === "js");

async function stage(world) {
  const site = scratch(world);
  fs.cpSync(dist, site, { recursive: true });
  fs.writeFileSync(join(site, "index.html"), "<!doctype html><title>Test</title>");
  const [openid, oauth] = [await freePort(), await freePort()];
  const policy = (name, settings) =>
    Object.entries({ use: "quinto.signin", client_id: "quinto", ...settings })
      .map(([key, value]) => [`multiauth.policy.${name}.${key}`, value]);
  const at = (path) => `http://127.0.0.1:${oauth}/${path}`;
  const cluster = await serve(world, site, () => Object.fromEntries([
    ["multiauth.policies", "account google github"],
    ["multiauth.policy.github.trusted_callback_urls", "http://127.0.0.1:*/"],
    ["multiauth.policy.google.trusted_callback_urls", "http://127.0.0.1:*/"],
    ...policy("google", { client_secret: "a secret of the client", issuer: `http://127.0.0.1:${openid}` }),
    ...policy("github", { client_secret: "secret", authorize_url: at("authorize"), token_url: at("token"), userinfo_url: at("user") }),
  ]), 1);
  const callback = (name) => `${cluster.url}/v1/signin/${name}/callback`;
  terminal(world, `sleep 600 | node scripts/harness/openid-provider.mjs ${openid} ${callback("google")}`, root);
  await until("the provider runs", () => fetch(`http://127.0.0.1:${openid}/jwks`));
  const visitor = async () => {
    const { page } = await Person.at(world, `${cluster.url}/?view=1`, (device) => device.route(/googleapis/, (r) => r.abort()));
    const run = (code) => page.evaluate(`(async () => {
      window.q ??= (await import("/quinto.min.js")).connect(location.origin);
      await q.ready;
      ${code}
    })().catch(({ status, message }) => status ?? message)`);
    const back = () => page.waitForURL(/#quinto=signin:/).then(() => new URL(page.url()).hash);
    const leave = async (code) => (await run(`history.replaceState(null, "", "/?view=1"); setTimeout(async () => { ${code} })`));
    return { page, run, back, leave, github: (options) => leave(`q.signInWith("github", ${options})`).then(back) };
  };
  return { cluster, visitor, github: oauthServer(oauth, callback("github")) };
}

async function withOpenID({ visitor }) {
  const { page, run, back, leave } = await visitor();
  await leave(BEGIN.code);
  await page.getByText("[ Cancel ]").click();
  await back();
  assert.equal(await run(FINISH.code), 403);
  await leave(BEGIN.code);
  await page.locator("[name=login]").fill("1001");
  await page.locator("[name=password]").fill("any");
  await page.getByRole("button", { name: "Sign-in" }).click();
  await page.getByRole("button", { name: "Continue" }).click();
  await back();
  assert.deepEqual(await run(`${FINISH.code}; return [q.user.id, q.user.name, location.search]`), ["google:1001", "Dr 1001", "?view=1"]);
}

async function withOAuth({ cluster, visitor, github }) {
  const [cat, thief] = [await visitor(), await visitor()];
  const hash = await cat.github();
  await thief.github();
  assert.equal(await thief.run(`return q.finish("${hash}")`), 400, "a code is bound to its tab");
  await cat.run(`window.begun = sessionStorage["quinto.signin"]; ${FINISH.code}`);
  assert.deepEqual(await cat.run("return [q.user.id, q.user.name]"), ["github:583231", "octocat"]);
  assert.equal(await cat.run(`sessionStorage["quinto.signin"] = begun; return q.finish("${hash}")`), 400, "a code works once");
  assert.equal(await thief.run(`return q.signInWithToken("${[...github.tokens.keys()][0]}")`), 401);
  const foreign = { callback: "https://evil.example/", challenge: "a".repeat(43) };
  await assert.rejects(cluster.api("POST", "/signin/github", foreign), { status: 400 });
  await cat.github("{ sudo: true }");
  assert.equal(await cat.run(`${FINISH.code}; await (await import("/account.js")).deleteAccount(q, { token: q.token }); return q.user`), null);
}

async function withAccount({ visitor, github }) {
  const [ann, phone] = [await visitor(), await visitor()];
  github.user = { id: 7, login: "ann" };
  await ann.run(`await q.signUp("ann", "${password}")`);
  await ann.leave(LINK.code);
  const code = (await ann.back()).split(":")[1];
  const bySession = `return q.request("POST", "/signin/github/link", { code: "${code}", verifier: JSON.parse(sessionStorage["quinto.signin"]).verifier })`;
  assert.equal(await ann.run(bySession), 403);
  assert.equal(await ann.run(`return q.finish(location.hash, "a guess")`), 401);
  assert.equal(await ann.run(`return q.finish(location.hash, "${password}")`), "linked");
  const signIn = (options) => phone.github(options).then(() => phone.run(`${FINISH.code}; return q.user.id`));
  assert.equal(await signIn(), "account:ann");
  assert.equal(await phone.run(`return q.apiKey("key", [{ path: "tasks", right: "read" }])`), 403);
  assert.ok((await phone.run("return (await q.sessions()).find(({ current }) => current).until")) <= Date.now() + 86_400_000);
  assert.equal(await signIn("{ sudo: true }"), 403, "a provider does not stand for the password");

  await ann.run(`await (await import("/account.js")).changePassword(q, "${password}", "another password")`);
  assert.equal(await signIn(), 403, "a link ends with the password");
  await ann.github("{ link: true }");
  assert.equal(await ann.run(`return q.finish(location.hash, "another password")`), "linked");

  const { secret } = await ann.run(`return (await import("/totp.js")).beginTOTP(q, "another password")`);
  const recovery = await ann.run(`return (await import("/totp.js")).confirmTOTP(q, { secret: "${secret}" }, "${codeOf(secret)}")`);
  assert.equal(await signIn(), 403, "it also ends when codes are turned on");
  await ann.github("{ link: true }");
  const proof = `{ password: "another password", code: "${recovery[0]}" }`;
  assert.equal(await ann.run(`return (await import("/providers.js")).finish(q, location.hash, ${proof})`), "linked");
  assert.equal(await signIn(), 401, "a provider is no second factor");
  assert.equal(await phone.run(`return q.finish(location.hash, "${codeOf(secret, 9)}")`), 401);
  assert.equal(await phone.run(`return q.finish(location.hash, "${codeOf(secret, 1)}")`), "signed-in");

  await ann.run(`await q.request("DELETE", "/signin/github/link")`);
  assert.equal(await phone.run(`return q.request("GET", "/signin")`), 401, "a session ends with its link");
  assert.equal(await ann.run(`await q.request("GET", "/signin"); return q.user.id`), "account:ann");
}

export default [{
  name: "OpenID, plain OAuth 2, and a link to an account",
  small: true,
  async run(world) {
    const all = await stage(world);
    for (const part of [withOpenID, withOAuth, withAccount]) await part(all);
  },
}];
