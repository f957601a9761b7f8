// Lets the user choose when somebody else has changed the same members. Nothing is saved before that.
import { useState } from 'preact/hooks';
import { stringify } from '../../api/json.js';
import { common, conflict as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Dialog } from '../../ui/dialog.jsx';
import { Change } from './differences.jsx';
import { putAt } from './merge.js';

const show = (value) => (value === undefined ? text.absent : typeof value === 'string' ? value : stringify(value));

/**
 * @param {object} props
 * @param {import('./save.js').Conflicted} props.conflict
 * @param {(value: any) => void} props.onChoose gets the data to save
 * @param {() => void} props.onClose
 */
export function Conflict({ conflict, onChoose, onClose }) {
  const [theirs, setTheirs] = useState(new Set());
  const choose = (name, other) => {
    const next = new Set(theirs);
    if (other) next.add(name);
    else next.delete(name);
    setTheirs(next);
  };
  const submit = (event) => {
    event.preventDefault();
    let value = conflict.merged;
    for (const one of conflict.conflicts)
      if (theirs.has(one.path.join('.'))) value = putAt(value, one.path, one.theirs);
    onChoose(value);
  };
  return (
    <Dialog title={text.title} onClose={onClose} wide>
      <p>{text.explanation}</p>
      <form class="form" onSubmit={submit}>
        {conflict.conflicts.map((one) => {
          const name = one.path.join('.');
          return (
            <fieldset class="conflict" key={name}>
              <legend>{name}</legend>
              <div class="was">
                <span class="dim">{text.before}</span> <div>{show(one.base)}</div>
              </div>
              {['mine', 'theirs'].map((side) => (
                <label key={side}>
                  <input
                    type="radio"
                    name={name}
                    checked={theirs.has(name) === (side === 'theirs')}
                    onChange={() => choose(name, side === 'theirs')}
                  />
                  <span>{text[side]}</span>
                  <div>{one[side] === undefined ? text.absent : <Change from={one.base} to={one[side]} />}</div>
                </label>
              ))}
            </fieldset>
          );
        })}
        <footer>
          <Button onClick={onClose}>{text.keep}</Button>
          <Button type="submit" kind="main">
            {common.save}
          </Button>
        </footer>
      </form>
    </Dialog>
  );
}
