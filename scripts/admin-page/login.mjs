import { Provider } from "../harness/provider.mjs";
import { Server } from "../harness/server.mjs";

export default [
  {
    name: "a link that is opened signed out shows its screen after the login",
    small: true,
    async run(user, server) {
      await server.orders("links", 3);
      await user.page.goto(`${server.url}/`);
      await user.page.waitForURL("**/v1/admin/");
      await user.page.goto(`${server.url}/v1/admin/#/data/links/orders/o1`);
      await user.signIn("alice", "wrong");
      await user.sees("The name or the password is wrong.");
      await user.signIn("alice");
      await user.page.getByLabel("Order number").waitFor();
      const kept = await user.page.evaluate(() => document.cookie + JSON.stringify(localStorage));
      if (/Basic|secret/.test(kept)) throw new Error("the credentials are kept beyond the tab");
    },
  },
  {
    name: "an expired login loses nothing that was typed",
    small: true,
    async run(user, server) {
      const records = await server.orders("expired", 1);
      await server.api("PUT", "/accounts/eve", { data: { password: "secret" } }, { user: "eve" });
      await server.api("PATCH", "/buckets/expired", { permissions: { write: ["account:eve"] } });
      await user.visit("#/data/expired/orders/o0", "eve");
      await user.page.getByLabel("City").fill("Bergen");
      // The login expires while the save is on its way. Any earlier, another request could find it out.
      let expired;
      await user.page.route(`**${records}/o0`, async (route) => {
        if (route.request().method() === "PUT") await (expired ??= server.api("PUT", "/accounts/eve", { data: { password: "other" } }, { user: "eve" }));
        await route.continue();
      });
      await user.page.getByRole("button", { name: "Save", exact: true }).click();
      await user.sees("Your login has expired");
      await user.signIn("eve", "other");
      await user.message("Saved.").waitFor();
      if ((await server.json(`${records}/o0`)).data.address.city !== "Bergen") throw new Error("the record was not saved");
    },
  },
  {
    name: "who signs out is signed out in all tabs",
    async run(user) {
      const first = await user.visit("#/");
      const second = await user.newPage();
      await user.visit("#/", "alice", second);
      await first.getByRole("button", { name: "Signed in as alice" }).click();
      await first.getByRole("menuitem", { name: "Sign out" }).click();
      for (const page of [first, second]) await page.getByLabel("Password").waitFor();
      if (await second.evaluate(() => sessionStorage.length)) throw new Error("something is kept");
    },
  },
  {
    name: "an OpenID provider signs in, and leads back to where the user was",
    async run(user, server, browser) {
      const provider = await Provider.start();
      const other = await Server.start(server.program, provider.settings);
      const page = await user.newPage();
      try {
        await page.goto(`${other.url}/v1/admin/#/search?q=abc`);
        await page.getByRole("button", { name: "Sign in with idp" }).click();
        await page.locator("[name=login]").fill("ann");
        await page.locator("[name=password]").fill("any");
        await page.locator("[type=submit]").click();
        await page.getByRole("button", { name: "Continue" }).click();
        await page.getByRole("button", { name: /Signed in as ann/ }).waitFor();
        if (!page.url().endsWith("#/search?q=abc")) throw new Error(page.url());
      } finally {
        other.stop();
        provider.stop();
      }
    },
  },
];
