// Drafts of objects. A draft has the object as it was read, as the user has edited it, and as others
// have changed it since. Drafts with changes survive opening another object and reloading the page.
import { computed, signal } from '@preact/signals';
import { get } from '../../api/client.js';
import { parse, same, stringify } from '../../api/json.js';
import { left, session } from '../../api/session.js';
import { watchUnsaved } from '../../ui/unsaved.js';
import { merge } from './merge.js';
import { editable } from './save.js';

const key = 'quinto.drafts';

/** All drafts that are open or have changes, by the path of the object. */
const drafts = new Map();

export class Draft {
  /** The object as the server has it; null: a new object; undefined: still loading. */
  base = signal(undefined);
  permissions = signal({});
  /** The data as edited. */
  value = signal({});
  /** The text of the JSON editor while it is not valid JSON. */
  broken = signal(null);
  /** A newer version, written by others since the user began to edit. */
  theirs = signal(null);
  /** Whether somebody has deleted the object. */
  gone = signal(false);
  failure = signal(null);
  /** The revision of base, from which a stream can continue. */
  revision = null;
  /** Errors by the path of the member: {'address.city': 'is required'} */
  errors = signal({});
  /** Members whose text is not a valid value yet, such as a half-typed number. */
  invalid = signal(new Set());
  /** Increases when all changes are discarded, so that the form starts again. */
  rounds = signal(0);
  /** The id that the user has typed for a new object. */
  id = signal('');
  /** The file that the user has chosen for a new record. */
  file = signal(null);
  /** The upload that is under way: {name, part, stop}. */
  sending = signal(null);

  /** @param {string} path of the object, or of the list for a new object */
  constructor(path) {
    this.path = path;
  }

  changed = computed(() => {
    if (this.broken.value !== null || this.invalid.value.size || this.file.value) return true;
    const base = this.base.value;
    return base !== undefined && !same(base ? editable(this.path, base) : {}, this.value.value);
  });

  get isNew() {
    return this.base.value === null;
  }

  async load() {
    try {
      const { json, revision } = await get(this.path);
      this.revision = revision;
      if (this.changed.value) this.follow(json.data);
      else this.take(json);
    } catch (error) {
      this.failure.value = error;
    }
  }

  /** Takes over the server's version, and drops all changes. */
  take({ data, permissions }) {
    this.base.value = data;
    if (permissions) this.permissions.value = permissions;
    this.value.value = editable(this.path, data);
    this.broken.value = null;
    this.theirs.value = null;
    this.gone.value = false;
    this.failure.value = null;
    this.errors.value = {};
  }

  /** Takes over the saved version, but keeps what was typed while it was being saved. */
  saved(answer, sent) {
    const typed = this.value.value;
    this.take(answer);
    if (!same(typed, sent)) this.value.value = merge(sent, typed, this.value.value).merged;
  }

  /** Somebody else has written this version. A draft without changes takes it over. */
  follow(data) {
    const base = this.base.value;
    if (!base || String(base.last_modified) === String(data.last_modified)) return;
    if (this.changed.value) this.theirs.value = data;
    else this.take({ data });
  }

  /** The user has written this version in another way. What was typed stays. */
  rebase(data) {
    const { merged, conflicts } = merge(
      editable(this.path, this.base.value),
      this.value.value,
      editable(this.path, data),
    );
    if (conflicts.length || this.broken.value !== null) return this.follow(data);
    this.take({ data });
    this.value.value = merged;
  }

  edit(value) {
    this.value.value = value;
    this.broken.value = null;
  }

  /** Discards all changes. */
  reset() {
    const newest = this.theirs.value ?? this.base.value;
    this.invalid.value = new Set();
    this.rounds.value++;
    if (newest) this.take({ data: newest });
    else this.edit({});
  }
}

/** The draft of an object. */
export function draftOf(path) {
  if (!drafts.has(path)) drafts.set(path, new Draft(path));
  return drafts.get(path);
}

/** The draft of a new object in this list. */
export function newDraft(list) {
  const draft = draftOf(list);
  draft.base.value = null;
  return draft;
}

/** Removes a draft, unless it has changes. */
export function release(draft, always = false) {
  if ((always || !(draft.changed.value || draft.sending.value)) && drafts.get(draft.path) === draft)
    drafts.delete(draft.path);
}

/** Whether an object has unsaved changes. */
export const hasDraft = (path) => drafts.get(path)?.changed.value ?? false;

const unsaved = () => [...drafts.values()].filter((draft) => draft.changed.value);

watchUnsaved(() => [...drafts.values()].some((draft) => draft.changed.value || draft.sending.value));

for (const { user, path, base, value, permissions } of parse(sessionStorage.getItem(key) ?? '[]')) {
  if (user !== session.value?.user) continue;
  const draft = draftOf(path);
  draft.base.value = base;
  draft.value.value = value;
  draft.permissions.value = permissions;
}

addEventListener('pagehide', () => {
  const user = session.value?.user;
  const all = unsaved().map(({ path, base, value, permissions }) => ({
    user,
    path,
    base: base.value,
    value: value.value,
    permissions: permissions.value,
  }));
  sessionStorage.removeItem(key);
  if (left() || !all.length) return;
  try {
    sessionStorage.setItem(key, stringify(all));
  } catch {
    // Too large for the browser. The user was asked before leaving.
  }
});
