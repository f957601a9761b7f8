// Files on records, on a node where only readers of a record get its file.
import { readFileSync } from "node:fs";
import { violations } from "../harness/axe.mjs";
import { looks } from "./accessibility.mjs";
import { isFirefox } from "../harness/browsers.mjs";
import { accounts, Server } from "../harness/server.mjs";
import { User } from "./user.mjs";

const ini = `${accounts.replace("kinto.plugins.admin", "$& kinto_attachment")}quinto.attachments_access = record\n`;
const photo = { name: "Łódź 1.png", mimeType: "image/png", buffer: readFileSync(new URL("../../docs/images/admin-records.png", import.meta.url)) };
const note = { name: "note.txt", mimeType: "text/plain", buffer: Buffer.from("a note") };
const drawing = {
  name: "<img onerror=alert(1)>.svg",
  mimeType: "image/svg+xml",
  buffer: Buffer.from('<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9" onload="alert(1)"/>'),
};
// A second of WebM with 16 by 16 pixels, from a canvas.
const video = Buffer.from(
    "GkXfo59ChoEBQveBAULygQRC84EIQoKEd2VibUKHgQRChYECGFOAZwEAAAAAAAJ0EU2bdLlNu4tTq4QVSalmU6yBbk27i1OrhBZUrmtTrIGTTbuLU6uEH0O2" +
    "dVOsgdRNu4xTq4QcU7trU6yCAmLsrgAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAVSalmoCrXsYMPQkBEiYREeqk3TYCG" +
    "Q2hyb21lV0GGQ2hyb21lFlSua7yuuteBAXPFh/1TMSw+nFiDgQFV7oEBhoVWX1ZQOOCdsIEQuoEQU8CBAVWwkFWxgQFVuYECVbqBDVW7gQEfQ7Z1AQAAAAAA" +
    "AYLngQCg3aGjgQAAABACAJ0BKhAAEAAABwiFhYiZhIgBJBAAYGsA/v+6/0B1obWms+6BAaWucAIAnQEqEAAQAAAHCIWFiJmEiAEkEABgac82BlD+//6UH//E" +
    "e7//S6f/6LgAAKC3oZaBAMgA0QEAABAJIADAAMLBf6AAQAAAdaGZppfugQGlktEBAAAQCSAAwADCwX+gAnZAAPuBAKC3oZaBAZAA0QEAABAJIADAAMLBf6AA" +
    "QAAAdaGZppfugQGlktEBAAAQCSAAwADCwX+gAnZAAPuByKC4oZaBAlkA0QEAABAJIADAAMLBf6AAQAAAdaGZppfugQGlktEBAAAQCSAAwADCwX+gAnZAAPuC" +
    "AZCguKGWgQMiANEBAAAQCSAAwADCwX+gAEAAAHWhmaaX7oEBpZLRAQAAEAkgAMAAwsF/oAJ2QAD7ggJZoLihloED6gDRAQAAEAkgAMAAwsF/oABAAAB1oZmm" +
    "l+6BAaWS0QEAABAJIADAAMLBf6ACdkAA+4IDIhxTu2uNu4uzgQC3hveBAfGB1A==",
  "base64",
);

/** Gives a test a node of its own, with the records o0 and o1. */
const withFiles = (run) => async (user, { program }, browser) => {
  const server = (user.server = await Server.start(program, { ini }));
  try {
    await run(user, server, await server.orders("files", 2), browser);
  } finally {
    server.stop();
  }
};

const button = (within, name) => within.getByRole("button", { name, exact: true });
const agree = (page, name) => button(page.getByRole("dialog"), name).click();

async function choose(page, file) {
  // Playwright leaves the dialog of Firefox open, so that no second one comes.
  if (isFirefox(page.context().browser())) return page.locator(".attachment input").setInputFiles(file);
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), button(page, /^(Attach a file|Replace)…$/).click()]);
  await chooser.setFiles(file);
}

const seesPicture = (user) => user.until("the picture is drawn", () => user.page.locator(".attachment img").evaluate((img) => img.naturalWidth > 0));

async function attach(server, record, { name, mimeType, buffer }) {
  const body = new FormData();
  body.set("attachment", new Blob([buffer], { type: mimeType }), name);
  const answer = await fetch(`${server.url}/v1${record}/attachment`, { method: "POST", body, headers: { authorization: `Basic ${btoa("alice:secret")}` } });
  if (!answer.ok) throw new Error(await answer.text());
}

export default [
  {
    name: "attachments: a private picture is uploaded, shown, replaced and removed, and what was typed stays",
    small: true,
    run: withFiles(async (user, server, records) => {
      const page = await user.visit("#/data/files/orders/o0");
      await page.getByLabel("City").fill("Bergen");
      await choose(page, photo);
      await seesPicture(user);
      const link = server.url + (await page.getByRole("link", { name: photo.name }).getAttribute("href"));
      if (!photo.buffer.equals(Buffer.from(await (await fetch(link)).arrayBuffer()))) throw new Error("the link has other bytes");
      if ((await fetch(link.split("?")[0])).ok) throw new Error("the file is public");
      await button(page, "Save").click();
      await user.message("Saved.").waitFor();
      const { data } = await server.json(`${records}/o0`);
      if (data.address.city !== "Bergen" || data.attachment.filename !== photo.name) throw new Error(JSON.stringify(data));

      await choose(page, drawing);
      await agree(page, "Replace");
      await user.message(`${drawing.name} is attached.`).waitFor();
      await seesPicture(user);
      await button(page, "Remove").click();
      await agree(page, "Remove");
      await user.message("The file is removed.").waitFor();
      if ((await server.json(`${records}/o0`)).data.attachment !== null) throw new Error("the file is still there");
    }),
  },
  {
    name: "attachments: an upload that is refused, stopped or overtaken harms no file",
    run: withFiles(async (user, server, records) => {
      await attach(server, `${records}/o0`, photo);
      const page = await user.visit("#/data/files/orders/o0");
      await choose(page, { ...note, name: "virus.exe", buffer: Buffer.alloc(8 << 20) });
      await agree(page, "Replace");
      await user.sees("File extension is not allowed.");

      await choose(page, drawing);
      await attach(server, `${records}/o0`, note);
      await agree(page, "Replace");
      await user.sees("Somebody else has just changed the file");

      await page.route("**/attachment", () => {}); // never arrives
      await choose(page, photo);
      await agree(page, "Replace");
      await page.getByRole("progressbar").waitFor();
      await button(page, "Stop").click();
      await user.sees("The upload was stopped.");
      if ((await server.json(`${records}/o0`)).data.attachment.filename !== note.name) throw new Error("the file was changed");
    }),
  },
  {
    name: "attachments: the metadata of kinto-admin requires a file, or hides the field",
    run: withFiles(async (user, server, records) => {
      const page = await user.visit("#/data/files/orders/-/settings");
      await page.getByLabel("Records can have a file").check();
      await page.getByLabel("Each new record needs one").check();
      await button(page, "Save").click();
      await user.message("Saved.").waitFor();
      await user.visit("#/data/files/orders/-/new");
      await page.locator(".attachment").getByText("required").waitFor();
      await page.getByLabel("Order number").fill("SO-new");
      await button(page, "Create").click();
      await user.sees("Choose a file first.");
      await choose(page, photo);
      await button(page, "Create").click();
      await seesPicture(user);
      await page.locator(".table").getByText(photo.name).waitFor();
      const { data } = await server.json(`${records}?number=SO-new`);
      if (data[0].attachment.size !== photo.buffer.length || (await button(page, "Remove").count())) throw new Error(JSON.stringify(data));

      await server.api("PUT", "/buckets/files/collections/plain", { data: { attachment: { enabled: false } } });
      await user.visit("#/data/files/plain/-/new");
      await user.sees("If you leave this empty");
      if (await page.locator(".attachment").count()) throw new Error("the field is shown");
    }),
  },
  {
    name: "attachments: an old version keeps the new file, and deleting asks first",
    run: withFiles(async (user, server, records) => {
      await attach(server, `${records}/o0`, photo);
      await server.api("PATCH", `${records}/o0`, { data: { number: "later" } });
      for (const id of ["o0", "o1"]) await attach(server, `${records}/${id}`, note);
      const page = await user.visit("#/data/files/orders/o0?tab=history");
      await page.getByRole("button", { name: "Restore" }).nth(1).click();
      await button(page, "Save").click();
      await user.message("Saved.").waitFor();
      const { data } = await server.json(`${records}/o0`);
      if (data.number !== "SO-0" || data.attachment.filename !== note.name) throw new Error(JSON.stringify(data));

      await button(page, "More actions").click();
      await page.getByRole("menuitem", { name: "Delete" }).click();
      await user.sees("Also delete 1 file?");
      await agree(page, "Delete");
      await user.undo("o0 is deleted.");
      await page.getByRole("checkbox", { name: "Select o1" }).check();
      await button(page, "Delete").click();
      await agree(page, "Cancel");
      await server.api("GET", `${records}/o1`);
      await user.until("it is back", () => server.json(`${records}/o0`).catch(() => false));
      await user.visit("#/data/files/orders/o0");
      await user.sees("The server does not have this file");
    }),
  },
  {
    name: "attachments: in a tab of its own a video plays, a text has its letters, and no script runs",
    run: withFiles(async (user, server, records) => {
      const open = async (name, mimeType, buffer) => {
        await attach(server, `${records}/o0`, { name, mimeType, buffer });
        const { location } = (await server.json(`${records}/o0`)).data.attachment;
        await tab.goto((await server.json(`/attachment-links/${location}`)).url, { waitUntil: "commit" });
      };
      const tab = await user.page.context().newPage();
      await open("a.txt", "video/webm", video);
      await user.until("the video is loaded", () => tab.evaluate(() => document.querySelector("video")?.readyState > 0));
      await tab.evaluate(() => document.body.append(Object.assign(document.createElement("script"), { text: "document.title = 'ran'" })));
      if ((await tab.title()) === "ran") throw new Error("a script runs in the player");
      await open("a.txt", "text/plain", Buffer.from("Grüße, 5 €"));
      await user.until("the text is right", () => tab.evaluate(() => document.body?.textContent === "Grüße, 5 €"));
    }),
  },
  {
    name: "attachments are accessible",
    run: withFiles(async ({ patience }, server, records, browser) => {
      await attach(server, `${records}/o0`, photo);
      for (const [name, width] of Object.entries(looks)) {
        const user = await User.open(browser, server, patience, { viewport: { width, height: 800 }, colorScheme: name.split(" ")[0] });
        try {
          const page = await user.visit("#/data/files/orders/o0");
          await seesPicture(user);
          const found = await violations(page);
          await page.route("**/attachment", () => {});
          await choose(page, note);
          await agree(page, "Replace");
          await page.getByRole("progressbar").waitFor();
          found.push(...(await violations(page)));
          if (await page.locator(".record > .body").evaluate((box) => box.scrollWidth > box.clientWidth)) found.push("too wide");
          if (found.length) throw new Error(`${name}: ${found.join("\n")}`);
        } finally {
          await user.close();
        }
      }
    }),
  },
];
