// The history of an object.
import { useEffect, useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { same } from '../../api/json.js';
import { list, path } from '../../api/paths.js';
import { can, readonly } from '../../api/service.js';
import { nameOf } from '../../api/session.js';
import { withFileOf } from '../../objects/attachment/file.js';
import { Differences } from '../../objects/edit/differences.jsx';
import { Conflicted, editable, revert } from '../../objects/edit/save.js';
import { history as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Empty, Failure, Loading } from '../../ui/states.jsx';
import { Ago } from '../../ui/time.jsx';
import { say } from '../../ui/toast.jsx';
import { Actions } from './actions.jsx';
import { Off } from './off.jsx';

const page = 20;

/**
 * Lists the versions of an object, the newest first.
 * @param {object} props
 * @param {string[]} props.ids
 * @param {any} [props.version] the list is read again when this changes
 * @param {(data: any) => void} [props.onRestore] gets the old version that the user wants to restore
 */
export function History({ ids, version, onRestore }) {
  const [entries, setEntries] = useState(null);
  const [next, setNext] = useState(null);
  const [failure, setFailure] = useState(null);
  const load = async (url, before = []) => {
    setFailure(null);
    try {
      const answer = await get(url);
      setEntries([...before, ...answer.json.data]);
      setNext(answer.next);
    } catch (error) {
      setFailure(error);
    }
  };
  const first = `${list('history', ids[0])}?uri=${encodeURIComponent(path(...ids))}&_limit=${page}`;
  useEffect(() => {
    if (can('history')) load(first);
  }, [first, version]);

  if (!can('history')) return <Off />;
  if (failure) return <Failure error={failure} retry={() => load(first)} />;
  if (!entries) return <Loading />;
  if (!entries.length)
    return (
      <Empty icon="history" title={text.none}>
        <p>{text.why}</p>
      </Empty>
    );
  return (
    <>
      <Actions ids={ids} entries={entries} onChange={() => load(first)} />
      <ol class="versions">
        {entries.map((entry, i) => (
          <Version
            key={entry.id}
            entry={entry}
            before={entries[i + 1]}
            onChange={() => load(first)}
            oldest={i === entries.length - 1 && !next}
            onRestore={i > 0 && entry.action !== 'delete' ? onRestore : undefined}
          />
        ))}
        {next && (
          <li>
            <Button kind="small" onClick={() => load(next, entries)}>
              {text.older}
            </Button>
          </li>
        )}
      </ol>
    </>
  );
}

/** Takes one change of the data back, and keeps all later ones. */
async function undoChange({ uri, target }, old, onChange) {
  try {
    const now = (await get(uri)).json.data;
    const answer = await revert(uri, old, target);
    say(text.undone, { undo: () => revert(uri, now, answer).then(onChange) });
    onChange();
  } catch (problem) {
    say(problem instanceof Conflicted ? text.overtaken : problem.message, { bad: true });
  }
}

function Version({ entry, before, oldest, onRestore, onChange }) {
  const { action, uri, user_id: user, last_modified: ms, target } = entry;
  const shown = before && before.action !== 'delete' && action !== 'delete';
  const old = shown && (can('attachments') ? withFileOf(target.data, before.target.data) : before.target.data);
  const undoable = old && !readonly.value && !same(editable(uri, old), editable(uri, target.data));
  return (
    <li>
      <header>
        <span>
          <b>{text.actions[action]}</b> {text.by(nameOf(user ?? text.nobody))}
        </span>
        <span class="dim">
          <Ago ms={Number(ms)} />
        </span>
        {onRestore && (
          <Button kind="small" icon="undo" onClick={() => onRestore(editable(uri, target.data))}>
            {text.restore}
          </Button>
        )}
      </header>
      {shown && (
        <Differences
          from={editable(uri, before.target.data)}
          to={editable(uri, target.data)}
          fromAccess={before.target.permissions}
          toAccess={target.permissions}
        />
      )}
      {undoable && (
        <Button kind="quiet small" icon="undo" onClick={() => undoChange(entry, old, onChange)}>
          {text.undoOne}
        </Button>
      )}
      {!before && !oldest && <p class="dim">{text.cut}</p>}
    </li>
  );
}
