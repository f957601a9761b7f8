// Leads through a restart of all nodes.
import { useState } from 'preact/hooks';
import { cluster as names, restart as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Dialog } from '../../ui/dialog.jsx';
import { status } from './store.js';
import { answers, nextRestart } from './votes.js';

/** Kept while the page is open: each node is restarted when it has started at another time than here. */
let begun = null;

export function RestartGuide() {
  const [open, setOpen] = useState(false);
  const start = () => {
    const { members } = status.value;
    if (!begun || nextRestart(members, begun).done)
      begun = Object.fromEntries(members.map(({ name, started }) => [name, started]));
    setOpen(true);
  };
  return (
    <>
      <Button onClick={start}>{text.open}</Button>
      {open && (
        <Dialog title={text.title} onClose={() => setOpen(false)}>
          <Steps members={status.value.members} />
        </Dialog>
      )}
    </>
  );
}

function Steps({ members }) {
  const step = nextRestart(members, begun);
  const say = () => {
    if (step.done) return text.done;
    if (step.wait) return text.wait(step.wait);
    if (step.unsafe) return text.unsafe;
    if (members.length === 1) return `${text.next(step.next)} ${text.alone}`;
    return step.leads ? `${text.leaderNext(step.next)} ${text.next(step.next)}` : text.next(step.next);
  };
  const state = (member) => {
    if (!answers(member)) return names.silent;
    if (!member.ready) return names.notReady;
    return member.started === begun[member.name] ? text.ready : text.restarted;
  };
  return (
    <>
      <p role="status">{say()}</p>
      <ol class="steps">
        {members.map((member) => (
          <li key={member.name}>
            <span class={`dot ${member.ready ? 'live' : 'ended'}`} /> {member.name}{' '}
            <span class="dim">{[member.version, state(member)].filter(Boolean).join(', ')}</span>
          </li>
        ))}
      </ol>
    </>
  );
}
