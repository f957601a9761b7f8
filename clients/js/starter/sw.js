// A service worker that opens the page without a network, and shows notifications.
// The records do not pass through here: quinto keeps them in IndexedDB.
const PATIENCE_MS = 3000;

/** A node that has just started may not know the others, and then forbids the page to call them. */
const incomplete = ({ headers }) => headers.get("Quinto-Nodes") === "incomplete";

/** Stores the page and the files that it names, and forgets the files of older versions. */
async function keepPage() {
  const page = await fetch("/", { headers: { Accept: "text/html" } });
  if (!page.ok) throw new Error(`The page has status ${page.status}`);
  if (incomplete(page) && (await caches.match("/", { ignoreVary: true }))) return;
  const names = (await page.clone().text()).matchAll(/(?:src|href)="(\/[^"/][^"]*)"/g);
  const files = new Set(Array.from(names, ([, path]) => path));
  const cache = await caches.open("page");
  await cache.addAll(files);
  await cache.put("/", page);
  for (const { url } of await cache.keys()) {
    const path = url.slice(location.origin.length);
    if (path !== "/" && !files.has(path)) await cache.delete(url, { ignoreVary: true });
  }
}

/** Prefers the network, so that a reload shows a new version. */
async function answer(request) {
  const name = request.mode === "navigate" ? "/" : request;
  const kept = await caches.match(name, { ignoreVary: true });
  if (!kept) return fetch(request);
  const late = new Promise((resolve) => setTimeout(resolve, PATIENCE_MS));
  const fresh = await Promise.race([fetch(request).catch(() => null), late]);
  return fresh && fresh.status < 400 && !incomplete(fresh) ? fresh : kept;
}

addEventListener("install", (event) => event.waitUntil(keepPage().then(() => skipWaiting())));

addEventListener("fetch", (event) => {
  const { method, mode, url } = event.request;
  const { origin, pathname } = new URL(url);
  if (method !== "GET" || origin !== location.origin || pathname.startsWith("/v1/")) return;
  event.respondWith(answer(event.request));
  if (mode === "navigate") event.waitUntil(keepPage().catch(() => {})); // the old copy stays
});

// Always show something: iOS ends a subscription after a few silent messages.
addEventListener("push", (event) => {
  const { title, body, url, tag } = event.data?.json() ?? {};
  event.waitUntil(registration.showNotification(title || "Something new", { body, tag, data: url }));
});

addEventListener("notificationclick", (event) => {
  event.notification.close();
  // Anybody who can write the list can set this address.
  const url = new URL(event.notification.data || "/", location.origin);
  event.waitUntil(clients.openWindow(url.origin === location.origin ? url : "/"));
});
