// The changes that were given up. They can be sent again.
import { useEffect, useRef, useState } from 'preact/hooks';
import { parsePath } from '../../api/paths.js';
import { oneHook as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { href } from '../../ui/router.js';
import { Ago } from '../../ui/time.jsx';
import { say } from '../../ui/toast.jsx';
import { Place } from './about.jsx';
import { plainError } from './condition.js';
import { command } from './state.js';

/**
 * Tells the user what became of the changes that were sent again. What the receiver has taken is no longer in the
 * list, and what has failed again is no longer marked.
 */
function useOutcome(letters) {
  const sent = useRef(new Map());
  useEffect(() => {
    const now = new Map(letters.map((letter) => [letter.revision, letter]));
    const done = [...sent.current].filter(([revision, tries]) => {
      const letter = now.get(revision);
      return !letter || (!letter.asked && letter.attempts > tries);
    });
    for (const [revision] of done) sent.current.delete(revision);
    const failed = done.map(([revision]) => now.get(revision)).filter(Boolean);
    if (done.length > failed.length) say(text.delivered(done.length - failed.length));
    if (failed.length) say(text.again(failed.length, plainError(failed[0].error)), { bad: true });
  }, [letters]);
  return (letter) => sent.current.set(letter.revision, letter.attempts);
}

/** @param {{name: string, letters: any[], operator?: boolean, onSent?: () => void}} props */
export function Letters({ name, letters, operator, onSent }) {
  const [chosen, setChosen] = useState(new Set());
  const [busy, setBusy] = useState(false);
  const watch = useOutcome(letters);
  if (!letters.length) return null;
  const free = letters.filter(({ asked }) => !asked);
  const selected = free.filter(({ revision }) => chosen.has(revision));
  const toggle = (revision) => {
    const next = new Set(chosen);
    if (!next.delete(revision)) next.add(revision);
    setChosen(next);
  };
  const send = async () => {
    const those = selected.length ? selected : free;
    setBusy(true);
    try {
      those.forEach(watch);
      if (those.length === letters.length) await command(name, 'redeliver', { all: true });
      else for (const { revision } of those) await command(name, 'redeliver', { revision });
      setChosen(new Set());
      onSent();
    } catch (error) {
      say(error.message, { bad: true });
    }
    setBusy(false);
  };
  return (
    <section aria-label={text.dead}>
      <header class="row">
        <h2>{text.dead}</h2>
        {operator && (
          <Button kind="small main" disabled={!free.length || busy} onClick={send}>
            {text.sendAgain(selected.length)}
          </Button>
        )}
      </header>
      <p class="dim">{text.deadHelp}</p>
      <table class="plain">
        <thead>
          <tr>
            {operator && (
              <th scope="col" class="tick">
                <input
                  type="checkbox"
                  aria-label={text.selectAll}
                  checked={free.length > 0 && selected.length === free.length}
                  onChange={(event) =>
                    setChosen(new Set(event.target.checked ? free.map(({ revision }) => revision) : []))
                  }
                />
              </th>
            )}
            <th scope="col">{text.change}</th>
            <th scope="col">{text.error}</th>
            <th scope="col">{text.since}</th>
          </tr>
        </thead>
        <tbody>
          {letters.toReversed().map((letter) => (
            <Letter
              key={letter.revision}
              letter={letter}
              chosen={operator && chosen.has(letter.revision)}
              toggle={operator && (() => toggle(letter.revision))}
            />
          ))}
        </tbody>
      </table>
    </section>
  );
}

function Letter({ letter, chosen, toggle }) {
  const { revision, action, path, error, buried, asked } = letter;
  const at = action === 'delete' ? null : parsePath(path);
  return (
    <tr>
      {toggle && (
        <td class="tick">
          <input
            type="checkbox"
            aria-label={text.select(revision)}
            checked={chosen}
            disabled={asked}
            onChange={toggle}
          />
        </td>
      )}
      <td>
        <Place uri={path} plain={at?.kind === 'record'} /> <span class="dim">{text.actions[action] ?? action}</span>
      </td>
      <td>{asked ? <b>{text.asked}</b> : plainError(error)}</td>
      <td>
        <Ago ms={buried} /> {at?.kind === 'record' && <a href={href(['data', ...at.ids])}>{text.open}</a>}
      </td>
    </tr>
  );
}
