// The entry `quinto/account`: changes for which a session is not enough.
import { basic } from "./credentials.js";
import { type Quinto, Refused } from "./index.js";

/** The password, or for a user of OpenID a fresh access token. */
export type Proof = string | { token: string; scheme?: string };

/** Each request deletes up to 5,000 objects. */
const MAX_DELETE_REQUESTS = 10_000;

/** Returns a function for requests about the user. It also works after the session has ended. */
function asOwner(q: Quinto, proof: Proof, query = "") {
  if (!q.user) throw new Refused(401);
  const { name } = q.user;
  const [path, credentials] =
    typeof proof === "string"
      ? [`/accounts/${encodeURIComponent(name)}${query}`, basic(name, proof)]
      : ["/people/me", { Authorization: `${proof.scheme ?? "Bearer"} ${proof.token}` }];
  return (method: string, data?: object) =>
    q.request<{ data?: { deleted?: boolean } }>(method, path, data && { data }, credentials);
}

/** Sets a new password and signs in with it. All other sessions, keys and passkeys end. */
export async function changePassword(q: Quinto, old: string, password: string): Promise<void> {
  const { user } = q;
  await asOwner(q, old)("PATCH", { password });
  await q.signIn(user!.name, password);
}

/** Sends a link for `finish` to a new address. The old one holds until then. */
export async function changeEmail(q: Quinto, proof: Proof, email: string): Promise<void> {
  await asOwner(q, proof)("PATCH", { email });
}

/** Deletes the user with all own data, also on this device. If it breaks off, call it again. */
export async function deleteAccount(q: Quinto, proof: Proof): Promise<void> {
  const send = asOwner(q, proof, "?data=true");
  for (let i = 0; i < MAX_DELETE_REQUESTS; i++) {
    const { data } = await send("DELETE");
    if (data?.deleted) return q.signOut({ discard: true });
  }
  throw new Refused(0, { message: "Not everything is deleted yet" });
}
