// The section API, and the requests that users copy.
import { execFileSync } from "node:child_process";

/** The text that "Copy as" puts on the clipboard. */
async function copied(page, button, language) {
  await button.click();
  await page.getByRole("menuitem", { name: language, exact: true }).click();
  return page.evaluate(() => globalThis.copied);
}

export default [
  {
    name: "the console sends requests, and keeps them without credentials",
    small: true,
    async run(user, server) {
      const { page } = user;
      await user.visit("#/api");
      await page.getByLabel("Method").selectOption("PUT");
      await page.getByLabel("Path").fill("/buckets/typed");
      await page.getByRole("textbox", { name: "Headers" }).fill("If-None-Match: *");
      await page.getByLabel("Body").fill('{"data": {"big": 12345678901234567890}}');
      await page.getByLabel("Body").press("Control+Enter");
      await page.locator(".answer h2", { hasText: "201" }).waitFor();
      await page.getByLabel("Answer", { exact: true }).getByText('"big": 12345678901234567890').waitFor();
      await page.getByRole("button", { name: "Send" }).click();
      await page.locator(".answer h2", { hasText: "412" }).waitFor();
      await page.getByRole("textbox", { name: "Headers" }).fill("Authorization: Basic Ym9iOnNlY3JldA==");
      await page.getByRole("button", { name: "Send" }).click();
      await page.locator(".answer h2", { hasText: "403" }).waitFor();
      if ((await page.evaluate(() => JSON.stringify(localStorage))).includes("Ym9i")) throw new Error("credentials are kept");
      await page.getByText("Last requests").click();
      await page.getByRole("button", { name: "PUT /buckets/typed" }).last().click();
      if ((await page.getByRole("textbox", { name: "Headers" }).inputValue()) !== "If-None-Match: *") throw new Error("the request is not back");
      await user.until("paths are offered", () => page.locator("#api-paths option[value='/buckets/{id}']").count());
      await server.api("DELETE", "/buckets/typed");
    },
  },
  {
    name: "copied requests work as they are, with a token",
    async run(user, server) {
      const { page } = user;
      await server.orders("copied", 1);
      await page.addInitScript(() => {
        Object.defineProperty(navigator, "clipboard", { value: { writeText: async (text) => (globalThis.copied = text) } });
      });
      await user.visit("#/data/copied/orders/o0?tab=api");
      const { data } = await (await server.api("POST", "/sessions")).json();
      const button = page.getByRole("button", { name: "Copy as: Replace it" });
      const run = (program, args) => execFileSync(program, args, { encoding: "utf8", env: { ...process.env, TOKEN: data.token } });
      const curl = run("sh", ["-c", await copied(page, button, "curl")]);
      if (!curl.includes('"SO-0"')) throw new Error(curl);
      const script = (await copied(page, page.getByRole("button", { name: "Copy as: Read it" }), "fetch")).replace("$TOKEN", data.token);
      const fetched = run("node", ["--input-type=module", "-e", script]);
      if (!fetched.startsWith("200")) throw new Error(fetched);
      const own = (await copied(page, page.getByRole("button", { name: "Copy as: Read it" }), "quinto"))
        .replace("$TOKEN", data.token)
        .replace('"quinto"', JSON.stringify(new URL("../../clients/js/dist/quinto.min.js", import.meta.url)));
      const read = run("node", ["--input-type=module", "-e", `${own}process.exit();`]);
      if (!read.includes("SO-0")) throw new Error(read);
      const client = (await copied(page, page.getByRole("button", { name: "Copy as: Change some" }), "kinto.js"))
        .replace("$TOKEN", data.token)
        .replace('import Kinto from "kinto";', 'const Kinto = require("kinto").default;')
        .replace("console.log(await ", "(")
        .replace("}));", "})).then((answer) => console.log(JSON.stringify(answer)));");
      const answer = run("node", ["-e", client]);
      if (!answer.includes('"SO-0"')) throw new Error(answer);
    },
  },
];
