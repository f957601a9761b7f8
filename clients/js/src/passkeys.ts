// The entry `quinto/passkeys`. If the user cancels, the browser rejects with a `NotAllowedError`.
import type { Password, Quinto, User } from "./index.js";
import { arrived, prove } from "./proof.js";
import { segment } from "./values.js";

/** A passkey of the user. Times are milliseconds since 1970. */
export interface Passkey {
  id: string;
  name: string;
  created: number;
  used: number;
}

const post = async (q: Quinto, step: string, data: object, headers?: Record<string, string>) =>
  (await q.request<{ data: any }>("POST", `/passkeys/${step}`, { data }, headers)).data;

/** Whether this browser can use the other functions. */
export const passkeysWork = (): boolean =>
  !!globalThis.PublicKeyCredential?.parseRequestOptionsFromJSON;

/** Creates a passkey. Later than ten minutes after signing in, it needs the password (403). */
export async function addPasskey(q: Quinto, password?: Password, name?: string): Promise<Passkey> {
  const headers = password ? await prove(q, password) : {};
  const { state, options } = await post(q, "begin", { purpose: "register" }, headers);
  const publicKey = PublicKeyCredential.parseCreationOptionsFromJSON(options);
  const credential = await navigator.credentials.create({ publicKey });
  return post(q, "finish", { state, credential, name }, headers);
}

/** Signs in with a passkey that the user picks. 401: the server does not know it. */
export async function signInWithPasskey(q: Quinto): Promise<User> {
  const { state, options } = await post(q, "begin", { purpose: "sign-in" });
  const publicKey = PublicKeyCredential.parseRequestOptionsFromJSON(options);
  const credential = await navigator.credentials.get({ publicKey });
  const { token } = await post(q, "finish", { state, credential });
  return q.signInWithToken(arrived(token));
}

/** Lists the user's passkeys. */
export const passkeys = async (q: Quinto): Promise<Passkey[]> =>
  (await q.request<{ data: Passkey[] }>("GET", "/passkeys")).data;

/** Makes the server forget a passkey. */
export async function removePasskey(q: Quinto, id: string): Promise<void> {
  await q.request("DELETE", `/passkeys/${segment(id)}`);
}
