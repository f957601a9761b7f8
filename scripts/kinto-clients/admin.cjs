// kinto-admin, unmodified, in Chromium: it attaches a picture, shows, replaces and deletes it. Its
// own tests cannot show that, because they replace the client with a mock.
// node admin.cjs URL USER:PASSWORD BUCKET CHROMIUM
const assert = require("node:assert/strict");
const { chromium } = require("playwright-core");

const [url, user, bucket, executablePath] = process.argv.slice(2);
const headers = { Authorization: `Basic ${btoa(user)}`, "Content-Type": "application/json" };
const collection = `/buckets/${bucket}/collections/photos`;
const patience = 60_000;

async function ask(method, path, data) {
  const answer = await fetch(url + path, { method, headers, body: data && JSON.stringify({ data }) });
  assert(answer.ok, `${method} ${path}: ${answer.status}`);
  return (await answer.json()).data;
}

async function signIn(page) {
  const [name, password] = user.split(":");
  await page.goto(`${url}/admin/`);
  await page.getByLabel("Basic Auth").check();
  await page.getByLabel("Username").fill(name);
  await page.getByLabel("Password").fill(password);
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.getByText("Logout").waitFor();
}

// Sends the open form with a new picture, opens the record, and returns the URL of what it shows.
async function attach(page, button, width) {
  const name = `${width}.png`;
  const buffer = await page.screenshot({ clip: { x: 0, y: 0, width, height: width } });
  await page.locator("input[type=file]").setInputFiles({ name, mimeType: "image/png", buffer });
  // The form has read the file. The random name of the earlier one can end like this name.
  await page.getByText(name, { exact: true }).waitFor();
  await page.getByRole("button", { name: button }).click();
  await page.getByTitle("Edit record").click();
  await page.getByRole("cell", { name, exact: true }).waitFor();
  const picture = page.locator(".attachment-img img");
  assert.equal(await picture.evaluate((img) => img.decode().then(() => img.naturalWidth)), width);
  const shown = await picture.getAttribute("src");
  assert(buffer.equals(Buffer.from(await (await fetch(shown)).arrayBuffer())), "other bytes came back");
  return shown;
}

async function main(browser) {
  await ask("PUT", `/buckets/${bucket}`);
  await ask("PUT", collection, { attachment: { enabled: true, required: false } });
  const page = await browser.newPage();
  page.setDefaultTimeout(patience);
  await signIn(page);
  await page.goto(`${url}/admin/#${collection}/records/create`);
  const shown = [await attach(page, "Create record", 20), await attach(page, "Update record", 30)];
  const deleted = page.waitForResponse((answer) => answer.request().method() === "DELETE");
  await page.getByRole("button", { name: "Delete this attachment" }).click();
  assert.equal((await deleted).status(), 204);
  await page.locator(".attachment-info").waitFor({ state: "detached" });
  assert.deepEqual((await ask("GET", `${collection}/records`)).map((record) => record.attachment), [null]);
  for (const old of shown) assert.equal((await fetch(old)).status, 404);
}

chromium.launch({ executablePath, args: ["--no-sandbox"] }).then((browser) => main(browser).finally(() => browser.close()));
