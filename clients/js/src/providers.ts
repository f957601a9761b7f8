// The entry `quinto/providers`: signing in with Google, GitHub and others. The core loads it for
// `signInWith` and `finish`.
import { type Password, type Quinto, Refused } from "./index.js";
import { arrived, prove } from "./proof.js";
import { randomHex, segment } from "./values.js";

/** The key in `sessionStorage`. So only the tab that has begun a sign-in can finish it. */
const BEGUN = "quinto.signin";

/** A session that has ended must not get in the way of a new one. */
const anonymous: Record<string, string> = { Authorization: "" };

const post = async (q: Quinto, path: string, body: object, headers = anonymous) =>
  (await q.request<any>("POST", `/signin/${path}`, body, headers)).data;

/** `Quinto.signInWith`. */
export async function begin(q: Quinto, provider: string, options?: object): Promise<void> {
  const verifier = randomHex(32);
  const hash = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(verifier));
  const base64 = btoa(String.fromCharCode(...new Uint8Array(hash)));
  const challenge = base64.replaceAll("+", "-").replaceAll("/", "_").slice(0, -1);
  const callback = location.origin + location.pathname;
  const { url } = await post(q, segment(provider), { callback, challenge });
  const begun = { ...options, provider, verifier, page: location.href };
  sessionStorage.setItem(BEGUN, JSON.stringify(begun));
  location.assign(url);
}

/** `Quinto.finish` after `signInWith`. Call it directly to link an account with one-time codes. */
export async function finish(q: Quinto, hash: string, proof: Password = "") {
  const { provider, verifier, link, sudo, page } = JSON.parse(sessionStorage.getItem(BEGUN) ?? "{}");
  const code = hash.split(":").at(-1);
  if (!provider) throw new Refused(400, { message: "This tab has not begun a sign-in" });
  if (code === "denied") throw new Refused(403, { message: "The sign-in was cancelled" });
  if (code === "failed") throw new Refused(424, { message: "The provider could not sign you in" });
  await q.ready;
  if (link) {
    await post(q, `${segment(provider)}/link`, { code, verifier }, await prove(q, proof));
  } else {
    const body = { code, verifier, sudo, otp: proof };
    await q.signInWithToken(arrived((await post(q, `${segment(provider)}/session`, body)).token));
  }
  sessionStorage.removeItem(BEGUN);
  history.replaceState(history.state, "", page.replace(/#quinto=signin:.*/, ""));
  return link ? "linked" : "signed-in";
}
