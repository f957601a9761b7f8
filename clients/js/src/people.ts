// Signing in and out, and sharing.
import { basic, bearer } from "./credentials.js";
import type { Edit } from "./edits.js";
import { aliased, type HeaderFields, uriOf } from "./http.js";
import { editsOf } from "./queue.js";
import { Refused } from "./refused.js";
import { ownerOf, tableOf } from "./store.js";
import type { Tab } from "./tab.js";
import { ignore } from "./tasks.js";
import type { Quinto, User } from "./types.js";
import { segment } from "./values.js";

const account = (name: string) => `/accounts/${segment(name)}`;

const EDIT = "record:write";
const permission = (right: string | null) => (right === "edit" ? EDIT : right);

/** Few applications need it, and only with a network, so it is loaded on first use. */
const providers = () => import("./providers.js");

/** Returns `Quinto.request`. */
export const requester =
  (tab: Tab) =>
  async (...request: Parameters<Tab["call"]>) =>
    (await tab.call(...request)).body;

/** Opens a session, and returns its token. */
async function newToken(tab: Tab, credentials?: HeaderFields, data = {}): Promise<string> {
  // The server keeps no token, so its answer to a repeated request has none.
  for (let tries = 0; tries < 3; tries++) {
    const { token } = (await requester(tab)("POST", "/sessions", { data }, credentials)).data;
    if (token) return token;
  }
  throw new Refused(0);
}

/** Makes a session that of all tabs. */
async function adopt(tab: Tab, token: string) {
  const get = (path: string) => tab.http.request("GET", path, undefined, bearer(token));
  // This refuses a wrong token, which the root does not. An API key may only ask for the root.
  const isSession = await get("/sessions").catch((error) => {
    if (error.errno !== 121) throw error;
  });
  const root = await get("/");
  const { id, bucket } = root.user;
  const me = isSession && root.capabilities.people && (await get("/people/me")).data;
  const name = (!/^account:/.test(id) && me?.name) || id.replace(/.*?:/, "");
  const user: User = { id, bucket, name, email: me?.email };
  await tab.editor.flush();
  await tab.store.write((tx) => {
    const before = { ...tx.head };
    Object.assign(tx.head, { user, token, renewed: Date.now() });
    if (!before.user || ownerOf(before) === ownerOf(tx.head)) return;
    const edits = tx.table<Edit>(editsOf(before));
    // The last user's data only stays for the sake of his edits.
    if (before.user.id !== id) return edits.stored.size || tx.erase(tableOf(before));
    // The server was set up anew. Edits of the user's own lists go to the new ones.
    for (const [key, edit] of edits.all()) {
      edits.set(key, { ...edit, uri: uriOf(aliased(edit.uri, before), tx.head) });
    }
  });
  return user;
}

/** Deletes the user's data on this device, and returns the token that it had. */
async function forget(tab: Tab, discard?: boolean) {
  await tab.editor.flush();
  return tab.store.write((tx) => {
    const { head } = tx;
    const edits = discard ? [] : tx.table<Edit>(editsOf(head)).all();
    const paths = [...new Set(edits.map(([, { uri }]) => uri))];
    if (paths[0]) {
      const message = `Some edits are not sent yet, in ${paths.join(", ")}`;
      throw new Refused(409, { message, details: { paths } });
    }
    const { token } = head;
    tx.erase(tableOf(head));
    head.user = head.token = head.encrypted = undefined;
    return token;
  });
}

export function accounts(tab: Tab, q: () => Quinto) {
  const { http } = tab;
  const request = requester(tab);
  const signIn = async (name: string, password: string, code?: string) =>
    adopt(tab, await newToken(tab, basic(name, password), { code }));
  return {
    signIn,
    async signUp(name, password, email) {
      const body = { data: { password, email: email || undefined } };
      const { data } = await http.request("PUT", account(name), body, { "If-None-Match": "*" });
      return data.validated === false ? null : signIn(name, password);
    },
    async signInWithToken(token, scheme = "Bearer") {
      const credentials = { Authorization: `${scheme} ${token}` };
      return adopt(tab, token.startsWith("qs_") ? token : await newToken(tab, credentials));
    },
    signInWith: async (provider, options) => (await providers()).begin(q(), provider, options),
    async signOut({ everywhere, discard } = {}) {
      if (everywhere) await request("DELETE", "/sessions");
      const token = await forget(tab, discard);
      if (!token) return;
      await http.request("DELETE", "/sessions/current", undefined, bearer(token)).catch(ignore);
    },
    resetPassword: async (name) =>
      void (await http.request("POST", `${account(name)}/reset-password`)),
    async finish(hash, password = "") {
      if (hash.includes("#quinto=signin:")) return (await providers()).finish(q(), hash, password);
      // Anybody can write a link, so no part of it may lead to another path.
      const [, purpose, name, key] = /#quinto=(\w+):(\w[\w+@.'-]*):([\w-]+)$/.exec(hash) ?? [];
      const reset = () =>
        http.request("PATCH", account(name), { data: { password } }, basic(name, key));
      // A user with a second factor has to sign in with it.
      const enter = () =>
        signIn(name, password).catch((error) => error.details?.needs || Promise.reject(error));
      if (purpose === "validate") {
        const path = `${account(name)}/validate/${key}`;
        if (password) {
          // If somebody else has signed up with this address, the key replaces their password.
          await http.request("POST", path, {}, basic(name, password)).catch((error) => {
            if (error.status !== 401) throw error;
            return error.details?.needs ? request("POST", path, {}) : reset();
          });
          await enter();
        } else await request("POST", path, {});
        return "validated";
      }
      if (purpose === "reset") {
        await reset();
        await enter();
        return "reset";
      }
      if (purpose !== "invite") return null;
      await request("POST", `/invitations/${name}/accept`, { key });
      return "invited";
    },
    sessions: async () => (await request("GET", "/sessions")).data,
    endSession: async (id) => request("DELETE", `/sessions/${segment(id)}`).then(tab.renew),
    async apiKey(name, shares, until, proof = "") {
      const { password, code } = typeof proof === "string" ? { password: proof, code: "" } : proof;
      const grants = shares.map(({ path, right }) => ({ uri: uriOf(path, tab.head), right }));
      const credentials = password ? basic(tab.head.user!.name, password) : {};
      return newToken(tab, credentials, { name, grants, code, until: until?.getTime() });
    },
  } satisfies Partial<Quinto>;
}

export function sharing(tab: Tab) {
  const request = requester(tab);
  async function find(who: string) {
    const by = /^[^:]*@/.test(who) ? "email" : "id";
    return (await request("GET", `/people?${by}=${encodeURIComponent(who)}`)).data[0] ?? null;
  }
  return {
    find,
    async share(path, who, right) {
      const id = /:|^\/|^system\.[A-Z]/.test(who) ? who : (await find(who))?.id;
      if (!id) throw new Refused(404, { message: `Nobody is called ${who}` });
      const isList = /\/collections\/[^/]*$/.test(uriOf(path, tab.head));
      // A JSON Patch leaves the others alone. Only what is there can be removed, so it is added.
      const patch = ["read", "write", ...(isList || right === "edit" ? [EDIT] : [])].flatMap((name) =>
        (name === permission(right) ? ["add"] : ["add", "remove"]).map((op) => ({
          op,
          path: `/permissions/${name}/${id.replaceAll("~", "~0").replaceAll("/", "~1")}`,
        })),
      );
      const headers = { "Content-Type": "application/json-patch+json" };
      await request("PATCH", uriOf(path, tab.head), patch, headers);
    },
    async invite(path, right, email) {
      await request("GET", uriOf(path, tab.head)); // creates a list of one's own
      const data = { uri: uriOf(path, tab.head), right: permission(right), email: email || undefined };
      const { url } = (await request("POST", "/invitations", { data })).data;
      return email ? null : new URL(new URL(url).hash, globalThis.location?.href ?? url).href;
    },
    async shared() {
      const { data } = await request("GET", "/permissions?resource_name=collection");
      return (data as { id: string; bucket_id: string; permissions: string[] }[])
        .filter(({ bucket_id }) => bucket_id !== tab.head.user?.bucket)
        .map(({ id, bucket_id, permissions }) => ({
          path: `${bucket_id}/${id}`,
          right: permissions.includes("write") ? "write" : permissions.includes(EDIT) ? "edit" : "read",
        }));
    },
  } satisfies Partial<Quinto>;
}
