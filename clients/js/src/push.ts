// quinto/push: notifications about lists, also while the page is closed (RFC 8030, 8292).
import { encode } from "./base64.js";
import { type Quinto, Refused } from "./index.js";

/** Where this device remembers what a user has asked for. */
const wish = (q: Quinto) => `push:${q.user?.id}`;

async function pathOf({ endpoint }: PushSubscription) {
  const hash = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(endpoint));
  return `/push/${new DataView(hash).getBigUint64(0).toString(16).padStart(16, "0")}`;
}

/** Returns the lists that the server has accepted. */
async function subscribe(q: Quinto, lists: string[], worker: string) {
  const key = (await q.request<any>("GET", "/")).capabilities.push?.vapid;
  if (!key) throw new Refused(501, { message: "The server has no push" });
  await navigator.serviceWorker.register(worker);
  const { pushManager } = await navigator.serviceWorker.ready;
  const old = await pushManager.getSubscription();
  if (old && encode(old.options.applicationServerKey!) !== key) await old.unsubscribe();
  const current = await pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: key });
  const { endpoint, keys } = current.toJSON();
  const data = { endpoint, keys, lists: lists.map((path) => q.uri(path)) };
  const { refused } = (await q.request<any>("PUT", await pathOf(current), { data })).data;
  const accepted = lists.filter((path) => !refused?.[q.uri(path)]);
  await q.internal.keep(wish(q), [accepted, worker]);
  return accepted;
}

/**
 * Asks for notifications when others change these lists, which replace the ones before. Call it
 * from a click. `worker` is the service worker that shows them; its scope must include the page.
 * Returns false if the user or the browser refuses. 501: the server does not send any. 403: a list
 * does not exist yet, or the user cannot read it; the other lists are on.
 */
export async function enablePush(q: Quinto, lists: string[], worker = "/sw.js"): Promise<boolean> {
  if (!globalThis.PushManager) return false;
  // Ask before anything else is awaited: Safari asks only during the click.
  if ((await Notification.requestPermission()) !== "granted") return false;
  const accepted = await subscribe(q, lists, worker);
  if (accepted.length < lists.length) throw new Refused(403, { message: "Cannot read a list" });
  return true;
}

/**
 * Repeats the user's last `enablePush` on this device without asking, and returns its lists. Call
 * it at each start and sign-in: browsers replace subscriptions, and they end with their session.
 */
export async function resumePush(q: Quinto): Promise<string[]> {
  await q.ready;
  const [lists, worker] = (await q.internal.recall(wish(q))) ?? [];
  const allowed = globalThis.PushManager && Notification.permission === "granted";
  return lists?.[0] && allowed ? subscribe(q, lists, worker) : [];
}

/** Ends the notifications on this device. */
export async function disablePush(q: Quinto): Promise<void> {
  await q.internal.keep(wish(q), undefined);
  const registration = await globalThis.navigator?.serviceWorker?.getRegistration();
  const current = await registration?.pushManager?.getSubscription();
  if (!current) return;
  await current.unsubscribe();
  // If this fails, the server learns it from the push service.
  await q.request("DELETE", await pathOf(current)).catch(() => {});
}
