// The table of all listeners. Those that need help are at the top when it opens, and then each row
// keeps its place.
import { useRef } from 'preact/hooks';
import { count, hooks as text } from '../../text.js';
import { Icon } from '../../ui/icon.jsx';
import { href } from '../../ui/router.js';
import { Sentence, titleOf } from './about.jsx';
import { byNeed, conditionOf } from './condition.js';
import { Commands } from './commands.jsx';
import { hooks } from './state.js';

const columns = ['lag', 'partitions', 'failing', 'delivered', 'dead'];
const wrong = ['failing', 'dead']; // unless they are 0

export function List() {
  const { all, operator } = hooks.value;
  const places = useRef(new Map());
  for (const hook of all.toSorted(byNeed)) {
    if (!places.current.has(hook.name)) places.current.set(hook.name, places.current.size);
  }
  const sorted = all.toSorted((a, b) => places.current.get(a.name) - places.current.get(b.name));
  return (
    <>
      {!operator && <p class="dim">{text.watcher}</p>}
      <table class="listeners">
        <thead>
          <tr>
            <th scope="col">{text.listener}</th>
            {columns.map((name) => (
              <th scope="col" key={name} title={text.tips[name]}>
                {text.columns[name]}
              </th>
            ))}
            {operator && (
              <th scope="col">
                <span class="unseen">{text.actions}</span>
              </th>
            )}
          </tr>
        </thead>
        <tbody>
          {sorted.map((hook) => (
            <Listener key={hook.name} hook={hook} operator={operator} />
          ))}
        </tbody>
      </table>
    </>
  );
}

function Listener({ hook, operator }) {
  const { kind, bad, icon } = conditionOf(hook);
  const numbers = { ...hook, dead: hook.dead_letters };
  return (
    <tr class={bad ? 'help' : kind}>
      <th scope="row">
        <Icon name={icon} />
        <span>
          <a href={href(['hooks', hook.name])}>{titleOf(hook)}</a>
          <Sentence hook={hook} />
        </span>
      </th>
      {columns.map((name) => (
        <td key={name} data-label={text.columns[name]} class={wrong.includes(name) && numbers[name] ? 'bad' : ''}>
          {count(numbers[name])}
        </td>
      ))}
      {operator && (
        <td class="commands">
          <Commands hook={hook} small />
        </td>
      )}
    </tr>
  );
}
