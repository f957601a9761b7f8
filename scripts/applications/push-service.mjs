// A push service for one device. Chromium's own needs Google, and its headless shell has no
// notifications. So PushManager and showNotification are replaced. The rest is real: the server
// encrypts and sends, and the service worker gets a push event.
import { createDecipheriv, createECDH, hkdfSync, randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import { until } from "../harness/until.mjs";

/** RFC 8291, section 3. */
function decrypt(body, ecdh, auth) {
  const [salt, sender, sealed] = [body.subarray(0, 16), body.subarray(21, 86), body.subarray(86)];
  const info = Buffer.concat([Buffer.from("WebPush: info\0"), ecdh.getPublicKey(), sender]);
  const secret = hkdfSync("sha256", ecdh.computeSecret(sender), auth, info, 32);
  const derive = (name, size) =>
    Buffer.from(hkdfSync("sha256", secret, salt, `Content-Encoding: ${name}\0`, size));
  const aes = createDecipheriv("aes-128-gcm", derive("aes128gcm", 16), derive("nonce", 12));
  aes.setAuthTag(sealed.subarray(-16));
  const padded = Buffer.concat([aes.update(sealed.subarray(0, -16)), aes.final()]);
  return padded.subarray(0, padded.lastIndexOf(2)).toString();
}

/** Runs in each page. Like a browser, it refuses a second key while it has a subscription. */
function replacePushManager(json) {
  if (!globalThis.PushManager) return;
  Object.defineProperty(Notification, "permission", { get: () => localStorage.permission ?? "default" });
  Notification.requestPermission = async () => (localStorage.permission = "granted");
  PushManager.prototype.getSubscription = async () => {
    if (!localStorage.vapid) return null;
    const text = atob(localStorage.vapid.replaceAll("-", "+").replaceAll("_", "/"));
    return {
      endpoint: json.endpoint,
      options: { applicationServerKey: Uint8Array.from(text, (c) => c.charCodeAt(0)).buffer },
      toJSON: () => json,
      unsubscribe: async () => delete localStorage.vapid,
    };
  };
  PushManager.prototype.subscribe = async function ({ applicationServerKey: key }) {
    if ((localStorage.vapid ??= key) !== key) throw new DOMException("", "InvalidStateError");
    return this.getSubscription();
  };
}

export async function pushService(world) {
  const ecdh = createECDH("prime256v1");
  const auth = randomBytes(16);
  const keys = { p256dh: ecdh.generateKeys("base64url"), auth: auth.toString("base64url") };
  const messages = [];
  const server = createServer(async (request, answer) => {
    const body = await buffer(request).catch(() => null); // the sender was killed
    if (body) messages.push(decrypt(body, ecdh, auth));
    answer.writeHead(201).end();
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  world.after(() => server.close());
  const endpoint = `http://127.0.0.1:${server.address().port}/device`;

  return {
    prepare: (device) => device.addInitScript(replacePushManager, { endpoint, keys }),
    /** Waits for a message with this text, hands it to the worker, and returns what that shows. */
    async shown({ device, page }, text) {
      const data = await until("a push arrives", () => messages.find((m) => m.includes(text)));
      const devtools = await device.newCDPSession(page);
      let registrationId;
      devtools.on("ServiceWorker.workerRegistrationUpdated", ({ registrations }) => {
        registrationId ??= registrations[0]?.registrationId;
      });
      await devtools.send("ServiceWorker.enable");
      await until("there is a worker", () => registrationId);
      const { origin } = new URL(page.url());
      // The first delivery wakes the worker. The next one finds the replacement.
      return until("a notification shows", async () => {
        await devtools.send("ServiceWorker.deliverPushMessage", { origin, registrationId, data });
        return device.serviceWorkers().at(-1).evaluate(() => {
          registration.showNotification = async (title, { body }) => (self.shown = { title, body });
          return self.shown;
        });
      });
    },
  };
}
