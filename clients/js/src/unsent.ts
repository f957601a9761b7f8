// Refused edits as the application sees them, and what it can decide about them.
import { checkUser } from "./editor.js";
import { type Edit, HELD, OTHERS, standard } from "./edits.js";
import { drop, editsOf, release, unchanged } from "./queue.js";
import { Refused } from "./refused.js";
import { open, openRow, seal } from "./sealing.js";
import type { Head, Transaction } from "./store.js";
import type { Tab } from "./tab.js";
import { ignore } from "./tasks.js";
import type { Cipher, Unsent } from "./types.js";
import { type Fields, freeze, invalid, member } from "./values.js";

/**
 * Returns a copy without a field. A name with dots can be that of a nested one. The objects around
 * it are no longer replaced, or the server's value of the field would go.
 */
function without(data: unknown, field: string): Fields {
  const [name, ...path] = member(data, field) === undefined ? field.split(".") : [field];
  if (member(data, name) === undefined) throw invalid(`The edit has no ${field}`);
  const { [name]: value, [OTHERS]: _, ...rest } = data as Fields;
  const inner = path[0] && without(value, path.join("."));
  return inner && Object.keys(inner).length ? { ...rest, [name]: inner } : rest;
}

/** Returns what `unsent` shows of a refused edit. `keys` are those of its list, if at hand. */
export async function unsentOf(tab: Tab, head: Head, edit: Edit, keys?: Cipher) {
  const { key, uri, id, kind, sealed } = edit;
  const [status, body] = freeze(edit).error!;
  if (!sealed) keys = undefined;
  const readable = !sealed || keys;
  const data = edit.data && readable ? await open(edit, edit.data, keys).catch(ignore) : undefined;
  const { existing } = body?.details ?? {};
  const opened = existing && readable && (await openRow(edit, existing, keys).catch(ignore));
  // In an encrypted list, only what the keys have opened is a member's.
  const other = opened || (existing && { id, last_modified: existing.last_modified });
  const details = other ? { ...body!.details, existing: other } : body?.details;

  /** If the user has edited the record since, the decision is out of date. */
  async function decide(decision: (tx: Transaction) => void) {
    await tab.editor.flush();
    await tab.store.insist((tx) => {
      checkUser(head, tx.head);
      if (unchanged(tx, [edit])) decision(tx);
    });
    await Promise.all([...tab.readers].map((reader) => reader.refresh()));
  }
  const again = (changes: Partial<Edit>) =>
    decide((tx) => {
      const next = { ...edit, ...changes, error: undefined, retried: true };
      tx.table<Edit>(editsOf(head)).set(key, next);
    });

  const fields = kind === "detach" ? { attachment: null } : (data ?? {});
  const unsent: Unsent<Fields> = {
    key,
    kind,
    path: uri,
    id,
    data: kind === "remove" ? null : standard(fields),
    error: new Refused(status, { ...body, details }),
    retry: () => again(status === 412 ? { expects: existing?.last_modified } : {}),
    async discard(field) {
      // As a handler of clicks, it gets an event.
      if (typeof field === "string") {
        const rest = without(fields, field);
        const remains = kind === "create" || Object.keys(rest).length;
        if (remains) return again({ data: await seal(edit, rest, keys) });
      }
      return decide((tx) => {
        drop(tx, edit);
        if (kind === "remove") release(tx, edit, [HELD]);
      });
    },
  };
  return unsent;
}

/** Returns the refused edits of all lists. */
export async function allUnsent(tab: Tab) {
  await tab.ready;
  await tab.store.sync();
  const [head, refused] = await tab.store.read(({ head, table }) => {
    const edits = [...table<Edit>(editsOf(head)).values()];
    return [head, edits.filter(({ error }) => error)] as const;
  });
  const keys = new Map<string, Cipher | void>();
  for (const { uri, sealed } of refused) {
    if (sealed && !keys.has(uri)) keys.set(uri, await tab.keysOf(uri).catch(ignore));
  }
  const all = refused.map((edit) => unsentOf(tab, head, edit, keys.get(edit.uri) ?? undefined));
  return Promise.all(all).then((unsent) => (head.user?.id === tab.head.user?.id ? unsent : []));
}
