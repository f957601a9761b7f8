// Saves a draft: checks it, writes it, lets the user resolve conflicts, and offers an undo.
import { useEffect, useRef, useState } from 'preact/hooks';
import { stringify } from '../../api/json.js';
import { attachment, common, record as text } from '../../text.js';
import { ask } from '../../ui/dialog.jsx';
import { say } from '../../ui/toast.jsx';
import { createWithFile } from '../attachment/requests.js';
import { release } from './draft.js';
import { Conflicted, create, Gone, remove, revert, save } from './save.js';

/** Adds the server's errors, which have only the last part of each path. */
function serverErrors(problem, known) {
  const errors = { ...known };
  const last = Object.keys(known).map((path) => path.split('.').at(-1));
  for (const { name, description } of Array.isArray(problem.details) ? problem.details : []) {
    if (!last.includes(String(name))) errors[String(name).replace(/^data\./, '')] = description;
  }
  return errors;
}

/**
 * @param {import('./draft.js').Draft} draft
 * @param {object} options
 * @param {any} [options.schema] that the data should fit
 * @param {any} [options.declared] data.quinto of the record's collection
 * @param {boolean} [options.needsFile] a new record must have an attachment
 * @param {(answer: any) => void} [options.onSaved]
 */
export function useSaving(draft, { schema, declared, needsFile, onSaved = () => {} } = {}) {
  const [busy, setBusy] = useState(false);
  const [conflict, setConflict] = useState(null);
  const [note, setNote] = useState('');
  const warned = useRef(null); // the data whose errors the user has already seen

  // Loaded early, because the server may be unreachable when the user saves.
  const loaded = useRef(null);
  useEffect(() => {
    if (schema) loaded.current ??= import('./check.js').catch(() => null);
  }, [Boolean(schema)]);

  /** Returns the errors, or none if the user has already seen them and saves anyway. */
  const check = async (value) => {
    const known = stringify(value);
    if (!schema || warned.current === known) return {};
    const errors = (await loaded.current)?.check(schema, value) ?? {};
    if (draft.file.value) delete errors.attachment; // the server adds it
    for (const name of Object.keys(errors)) {
      const byDefault = declared?.defaults && schema.properties?.[name]?.default !== undefined;
      if (value[name] === undefined && (byDefault || declared?.rules?.set?.[name])) delete errors[name];
    }
    if (Object.keys(errors).length) warned.current = known;
    return errors;
  };

  const make = async (value) => {
    const path = draft.isNew && draft.id.value ? `${draft.path}/${encodeURIComponent(draft.id.value)}` : draft.path;
    const answer = await (draft.file.value ? createWithFile(draft, value) : create(path, value));
    if (draft.isNew) release(draft, true);
    else draft.saved(answer, value);
    onSaved(answer);
    const made = draft.isNew ? `${draft.path}/${encodeURIComponent(answer.data.id)}` : path;
    say(text.created, { undo: async () => void (await remove(made, answer)) });
  };

  const write = async (value, base) => {
    const sent = draft.value.value;
    const { answer, kept } = await save(draft.path, base, value);
    draft.saved(answer, sent);
    onSaved(answer);
    const undo = async () => {
      const old = await revert(draft.path, base, answer);
      draft.follow(old.data);
      onSaved(old);
    };
    say(kept.length ? text.savedAndKept([...new Set(kept)]) : text.saved, { undo });
  };

  const run = async (value, base) => {
    setBusy(true);
    setNote('');
    try {
      await (base ? write(value, base) : make(value));
      warned.current = null;
    } catch (problem) {
      if (problem instanceof Conflicted) setConflict(problem);
      else if (problem instanceof Gone) await again(value);
      else {
        draft.errors.value = serverErrors(problem, draft.errors.value);
        const denied = problem.status === 403 && !problem.details?.rule;
        setNote(problem.status === 412 ? text.idTaken : denied ? common.forbidden : problem.message);
      }
    }
    setBusy(false);
  };

  /** Offers to create the object again if somebody has deleted it. */
  const again = async (value) => {
    if (await ask({ title: text.gone, text: text.goneText, action: text.makeAgain })) await run(value, null);
  };

  const submit = async () => {
    if (busy || !(draft.changed.value || draft.isNew)) return;
    if (draft.broken.value !== null) return setNote(text.noJson);
    if (draft.invalid.value.size) return setNote(text.invalid);
    if (needsFile && draft.isNew && !draft.file.value) return setNote(attachment.needed);
    const value = draft.value.value;
    const errors = await check(value);
    draft.errors.value = errors;
    const found = Object.keys(errors).length;
    if (found) return setNote(text.doesNotFit(found));
    await run(value, draft.base.value);
  };

  const choose = (value) => {
    const { theirs } = conflict;
    setConflict(null);
    run(value, theirs);
  };
  return { submit, busy, note, conflict, choose, keep: () => setConflict(null), warned: warned.current !== null };
}
