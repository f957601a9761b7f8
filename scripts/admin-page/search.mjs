const search = "**/__search__?*";

export default [
  {
    name: "a text finds a record in any collection, with the keyboard alone",
    small: true,
    async run(user, server) {
      const records = await server.orders("found", 30);
      await server.api("PATCH", `${records}/o21`, { data: { customer: "Jürgen <b>Müller</b>", address: { city: "京都" } } });
      await user.visit("#/");
      await user.page.keyboard.press("Control+k");
      await user.page.getByRole("combobox").fill("muller");
      await user.page.getByRole("option", { name: "in all records" }).waitFor();
      await user.page.keyboard.press("Enter");
      const hit = user.page.locator(".texts li").filter({ hasText: "found / orders" });
      await hit.locator("mark").getByText("Müller").waitFor();
      await hit.getByText("customer", { exact: true }).waitFor();
      await user.sees("1 record found");
      await user.page.keyboard.press("Control+k"); // on the screen that it leads to
      await user.page.getByRole("dialog").getByRole("combobox").fill("京 so-21");
      await user.page.keyboard.press("Enter");
      await hit.locator("mark").getByText("京").waitFor();
      await user.page.getByRole("combobox").focus();
      await user.page.keyboard.press("Enter");
      await user.until("the record is open", () => user.page.url().endsWith("#/data/found/orders/o21"));
    },
  },
  {
    name: "others do not find what they may not read",
    async run(user, server) {
      await server.orders("hidden", 3);
      await user.visit("#/search?q=SO-2", "nobody");
      await user.sees("Nothing found");
    },
  },
  {
    // If it moves between the press and the release, the click is lost.
    name: "Stop stays in its place while the search for an id reports its progress",
    async run(user, server) {
      await server.api("PUT", "/buckets/wide");
      for (let i = 0; i < 30; i++) await server.api("PUT", `/buckets/wide/collections/c${i}`);
      await user.visit("#/search");
      await user.page.route(search, () => {});
      await user.page.evaluate(() => {
        window.tops = {};
        new MutationObserver(() => {
          const when = document.querySelector(".find [role=status]").textContent ? "during" : "after";
          if (when === "during" || tops.during) tops[when] = document.querySelector(".find button")?.getBoundingClientRect().top;
        }).observe(document.querySelector("main"), { subtree: true, childList: true, characterData: true });
      });
      await user.page.getByRole("combobox").fill("no-such-id");
      await user.until("the search for the id has ended", () => user.page.evaluate(() => tops.after));
      const { during, after } = await user.page.evaluate(() => tops);
      if (after !== during) throw new Error(`it moved from ${during} to ${after}`);
      await server.api("DELETE", "/buckets/wide");
    },
  },
  {
    name: "a click on Stop counts, although the search for an id has hits between press and release",
    async run(user, server) {
      await server.api("PUT", "/buckets/twins");
      for (const collection of ["a", "b", "c"]) {
        await server.api("PUT", `/buckets/twins/collections/${collection}`);
        await server.api("PUT", `/buckets/twins/collections/${collection}/records/same-id`);
      }
      await user.visit("#/search");
      await user.page.route(search, () => {});
      let press;
      const pressed = new Promise((resolve) => (press = resolve));
      await user.page.route("**/batch", async (route) => {
        await pressed;
        await route.continue();
      });
      await user.page.getByRole("combobox").fill("same-id");
      await user.page.getByRole("button", { name: "Stop" }).hover();
      await user.page.mouse.down();
      press();
      await user.page.getByRole("option", { name: "twins / c" }).waitFor();
      await user.page.mouse.up();
      await user.page.getByRole("button", { name: "Go on" }).waitFor();
      await server.api("DELETE", "/buckets/twins");
    },
  },
  {
    name: "a search can be stopped and goes on",
    async run(user, server) {
      await server.orders("long", 3);
      await user.visit("#/search");
      // There is one route for all three requests, so that none falls between two routes.
      const asked = [];
      await user.page.route(search, async (route) => {
        const url = new URL(route.request().url());
        asked.push(url.searchParams.get("_token"));
        if (asked.length === 1) return; // it never gets an answer
        if (asked.length > 2) return route.fulfill({ contentType: "application/json", body: await server.text(`/__search__${url.search.replace("&_token=abc", "")}`) });
        return route.fulfill({ contentType: "application/json", body: '{"data":[\n\n],"searched":70000,"next":"abc"}\n' });
      });
      await user.page.getByRole("combobox").fill("SO-2");
      await user.until("the search has begun", () => asked.length > 0);
      await user.page.getByRole("button", { name: "Stop" }).click();
      await user.page.getByRole("button", { name: "Go on" }).click();
      await user.sees("70,000 searched so far");
      await user.page.getByRole("button", { name: "Go on" }).click();
      await user.page.locator(".texts li").filter({ hasText: "long / orders" }).waitFor();
      if (asked.join() !== ",,abc") throw new Error(`asked with ${asked}`);
    },
  },
];
