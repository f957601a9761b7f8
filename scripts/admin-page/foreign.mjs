// Pages of other origins, in a browser that remembers a password for the node.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Server, accounts } from "../harness/server.mjs";

const listen = (server) => new Promise((resolve) => server.listen(0, "127.0.0.1", () => resolve(server.address().port)));

/** Passes connections on without Sec-Fetch-*, as browsers send them to a host without TLS. */
const insecure = (port) =>
  net.createServer((client) => {
    const node = net.connect(port, "127.0.0.1");
    client.on("data", (bytes) => node.write(Buffer.from(bytes.toString("latin1").replaceAll(/^sec-fetch-/gim, "xxx-fetch-"), "latin1")));
    node.pipe(client);
    for (const [one, other] of [[client, node], [node, client]]) one.on("error", () => {}).on("close", () => other.end());
  });

/** Runs in the foreign page: tries each way to write, and returns what each way to read has shown. */
async function attack({ api, records, file }) {
  const batch = JSON.stringify({ requests: [{ method: "PUT", path: `${records}/planted` }] });
  const upload = new FormData();
  upload.append("attachment", new Blob(["planted"]), "planted.txt");
  const seen = [];
  for (const mode of ["cors", "no-cors"]) {
    const send = (path, more) => fetch(api + path, { mode, credentials: "include", ...more }).then((answer) => answer.text(), () => "");
    seen.push(await send("/batch", { method: "POST", body: new Blob([batch]) }));
    seen.push(await send("/batch", { method: "POST", body: batch, headers: { "Content-Type": "application/json" } }));
    seen.push(await send(`${records}/planted/attachment`, { method: "POST", body: upload }));
  }
  navigator.sendBeacon(`${api}/batch`, new Blob([batch]));
  seen.push(await fetch(`${api}/`, { credentials: "include" }).then((answer) => answer.text(), () => ""));
  const first = (source, events) =>
    new Promise((resolve) => {
      for (const name of [...events, "error"]) source.addEventListener(name, () => resolve(name === "error" ? "" : `secret: ${source.url ?? source.src}`));
    });
  seen.push(await first(new WebSocket(`${api.replace("http", "ws")}${records}?_snapshot=true`), ["open"]));
  seen.push(await first(new EventSource(`${api}${records}?_snapshot=true`, { withCredentials: true }), ["open"]));
  seen.push(await first(Object.assign(new Image(), { src: file }), ["load"]));
  return seen.filter((text) => /secret|alice/.test(text));
}

const pixel = Buffer.from("R0lGODlhAQABAAAAACwAAAAAAQABAAACAkQBADs=", "base64");

export default [
  {
    name: "a page of another origin neither reads nor writes with a password that the browser remembers",
    small: true,
    async run(user, { program }) {
      const ini = `${accounts.replace("kinto.plugins.history", "kinto_attachment")}quinto.attachments_access = record\n`;
      const server = await Server.start(program, { ini, validates: false });
      const site = createServer((_, response) => response.writeHead(200, { "Content-Type": "text/html" }).end("<!doctype html><title>Foreign</title>"));
      const proxy = insecure(server.port);
      try {
        const records = await server.orders("private");
        const body = new FormData();
        body.append("attachment", new Blob([pixel], { type: "image/gif" }), "secret.gif");
        const stored = await fetch(`${server.url}/v1${records}/r/attachment`, { method: "POST", body, headers: { authorization: `Basic ${btoa("alice:secret")}` } });
        const file = `/v1/attachments/${(await stored.json()).location}`;
        const foreign = await listen(site);
        const page = await user.context.newPage(); // its errors are expected
        for (const port of [server.port, await listen(proxy)]) {
          const origin = `http://127.0.0.1:${port}`;
          for (const host of ["localhost", "127.0.0.1"]) {
            await page.goto(`http://alice:secret@127.0.0.1:${port}/v1/buckets`);
            await page.goto(origin + file);
            if (!(await page.evaluate(() => document.images[0]?.naturalWidth))) throw new Error("the browser has forgotten the password");
            await page.goto(`http://${host}:${foreign}/`);
            const seen = await page.evaluate(attack, { api: `${origin}/v1`, records, file: origin + file });
            if (seen.length) throw new Error(`a page of ${host} has read ${seen}`);
          }
        }
        await server.api("GET", `${records}/planted`, undefined, { status: 404 });
      } finally {
        for (const part of [site, proxy]) part.close();
        site.closeAllConnections();
        server.stop();
      }
    },
  },
  {
    name: "beside an application, the link of quinto admin signs in at an origin of its own",
    async run(user, { program }) {
      const app = mkdtempSync(join(tmpdir(), "quinto-app-"));
      writeFileSync(join(app, "index.html"), "<!doctype html><title>Application</title>");
      const server = await Server.start(program, { ini: `${accounts}quinto.app_dir = ${app}\nkinto.cors_origins = https://app.example.com\n` });
      try {
        const { page } = user;
        await page.goto(await server.link());
        await page.locator(".frame").waitFor();
        if (new URL(page.url()).hostname !== "admin.localhost") throw new Error(page.url());
        await page.goto(server.url);
        if ((await page.title()) !== "Application" || (await page.evaluate(() => sessionStorage.length))) throw new Error("the application has the session");
      } finally {
        server.stop();
        rmSync(app, { recursive: true });
      }
    },
  },
];
