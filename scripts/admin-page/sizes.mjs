// How much a browser has to load, in bytes.
export const most = 250_000;
export const mostFirst = 60_000;

export default [
  {
    name: "the page is small",
    small: true,
    async run(user, server) {
      const first = await sizeOfFirst(user);
      if (!first || first > mostFirst) throw new Error(`the first page needs ${first} bytes of ${mostFirst}`);
      const all = await sizeOfAll(server);
      if (all > most) throw new Error(`all files have ${all} bytes of ${most}`);
    },
  },
];

/** The files for the login and the overview of an empty server. */
export async function sizeOfFirst(user) {
  const sizes = new Map();
  user.page.on("response", async (response) => {
    if (response.url().includes("/admin/")) sizes.set(response.url(), Number((await response.allHeaders())["content-length"]));
  });
  await user.visit();
  await user.sees("Nothing is shared with you");
  return [...sizes.values()].reduce((sum, size) => sum + size, 0);
}

/** All files that the page names, and those that they name. */
export async function sizeOfAll(server) {
  const seen = new Set();
  let bytes = 0;
  const load = async (name) => {
    if (seen.has(name)) return;
    seen.add(name);
    const url = `${server.url}/v1/admin/${name}`;
    const head = await fetch(url, { method: "HEAD", headers: { "accept-encoding": "gzip" } });
    if (!head.ok) throw new Error(`${name}: ${head.status}`);
    bytes += Number(head.headers.get("content-length"));
    const text = await (await fetch(url)).text();
    for (const [, next] of text.matchAll(/["'(](?:\.\/)?([\w-]+-[A-Z0-9]{8}\.(?:js|css))["')]/g)) await load(next);
  };
  await load("");
  if (seen.size < 10) throw new Error(`only ${seen.size} files were found`);
  return bytes;
}
