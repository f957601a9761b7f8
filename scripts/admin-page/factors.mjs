// One-time codes and passkeys.
import { execFileSync } from "node:child_process";
import { addAuthenticator, codeOf } from "../harness/authenticator.mjs";
import { isFirefox } from "../harness/browsers.mjs";
import { accounts, freePort, Server } from "../harness/server.mjs";

const press = (page, name) => page.getByRole("button", { name, exact: true }).click();

async function signOut(page, name) {
  await press(page, `Signed in as ${name}`);
  await page.getByRole("menuitem", { name: "Sign out" }).click();
  await page.locator(".login form").waitFor();
}

export default [
  {
    name: "with one-time codes, the login and a new password ask for one",
    small: true,
    async run(user) {
      const page = await user.visit("#/users/-/second-factor", "otto");
      const code = page.getByRole("textbox", { name: "Code", exact: true });
      await press(page, "Set up codes");
      await page.getByLabel("Your current password").fill("secret");
      await press(page, "Continue");
      await page.getByRole("img", { name: "QR code" }).waitFor();
      const secret = await page.locator("dialog pre").textContent();
      await code.fill(codeOf(secret));
      await press(page, "Turn on");
      await user.sees("Nobody can show them again");
      const recovery = (await page.locator("dialog pre").textContent()).split("\n");
      await press(page, "I have saved them");
      await user.sees("10 recovery codes left");

      await signOut(page, "otto");
      await user.signIn("otto");
      await code.fill("none");
      await press(page, "Sign in");
      await user.sees("This code is wrong");
      await code.fill(codeOf(secret, 1));
      await press(page, "Sign in");
      await user.sees("10 recovery codes left");

      await user.visit("#/users/account%3Aotto");
      await press(page, "New password");
      await page.getByLabel("Your current password").fill("secret");
      await code.fill(recovery[0]);
      await press(page, "Change the password");
      await user.sees("Your login has expired");
    },
  },
  {
    name: "an administrator gets the first passkey by the operator's link",
    async run(user, { program }, browser) {
      if (isFirefox(browser)) return; // the tests have no device for passkeys there
      const port = await freePort();
      const more = `quinto.admin_principals = account:ada\nquinto.admin_second_factor = true\nquinto.passkey_origins = http://localhost:${port}\n`;
      const server = await Server.start(program, { ini: accounts + more, port });
      try {
        const { page } = user;
        await server.createUser("ada");
        await addAuthenticator(page);
        await page.goto(`http://localhost:${port}/v1/admin/`);
        await user.signIn("ada");
        await user.sees("quinto admin --account ada");
        const link = execFileSync(program, ["admin", "--quiet", "--account", "ada", "--ini", `${server.folder}/quinto.ini`], { encoding: "utf8" });
        await page.goto(link.trim().replace("127.0.0.1", "localhost"));
        await press(page, "Add a passkey");
        await page.getByLabel("Your current password").waitFor({ state: "detached" });
        await page.getByRole("dialog").getByLabel("Name").fill("laptop");
        await press(page, "Continue");
        await user.sees("laptop");

        await signOut(page, "ada");
        await press(page, "Sign in with a passkey");
        await user.sees("last used");
        await press(page, "Set up codes");
        await page.getByLabel("Use a passkey instead").check();
        await press(page, "Continue");
        await page.getByRole("img", { name: "QR code" }).waitFor();
        await press(page, "Cancel");
        await press(page, "Remove the passkey laptop");
        await page.getByRole("dialog").getByRole("button", { name: "Remove", exact: true }).click();
        await page.getByText("last used").waitFor({ state: "detached" });
      } finally {
        server.stop();
      }
    },
  },
];
