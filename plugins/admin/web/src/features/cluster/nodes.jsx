// The table of nodes, and what can be done with each.
import { useState } from 'preact/hooks';
import { readonly } from '../../api/service.js';
import { cluster as text, count as number, size, span } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { ask } from '../../ui/dialog.jsx';
import { Menu } from '../../ui/menu.jsx';
import { mayOperate } from './rights.js';
import { order } from './store.js';
import { after, answers, count } from './votes.js';

const day = 86_400_000;
const soon = 30 * day; // a certificate needs attention
const little = 0.1; // of a disk

/** Asks the user, with what the order means for the majority, and then gives it. */
export async function command(members, action, name, begin = () => {}) {
  const words = text.ask[action];
  const member = members.find((one) => one.name === name);
  const votes = count(after(members, action, name));
  const changes = ['promote', 'demote', 'remove'].includes(action);
  const sure = await ask({
    title: words.title(name),
    text: (
      <div class="consequences">
        <p>{words.text(name)}</p>
        {changes && <p>{votes.spare < 0 ? text.refused : text.votes(votes)}</p>}
        {action === 'remove' && member?.http === location.host && <p>{text.here}</p>}
      </div>
    ),
    action: words.action,
    danger: action === 'remove',
    typed: action === 'remove' ? name : undefined,
  });
  if (!sure) return;
  begin();
  await order(action, name);
}

export function Nodes({ members }) {
  const [busy, setBusy] = useState('');
  const acts = mayOperate.value && !readonly.value;
  const run = async (action, name) => {
    const node = name ?? members.find(({ role }) => role === 'leader')?.name;
    try {
      await command(members, action, name, () => setBusy(node));
    } finally {
      setBusy('');
    }
  };
  return (
    <div class="few" role="region" aria-label={text.nodes} tabindex="0">
      <table>
        <thead>
          <tr>
            {text.columns.slice(0, acts ? undefined : -1).map((title) => (
              <th key={title} scope="col">
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {members.map((member) => (
            <tr key={member.name}>
              <th scope="row">
                <span class={`dot ${member.ready ? 'live' : 'ended'}`} /> {member.name} <Role member={member} />
                {member.zone && <span class="dim"> {text.zone(member.zone)}</span>}
              </th>
              <td>{member.suffrage === 'voter' ? text.yes : text.no}</td>
              {answers(member) ? <Metrics member={member} /> : <td colSpan={6}>–</td>}
              {acts && (
                <td class="act">
                  <Actions member={member} members={members} busy={busy} run={run} />
                </td>
              )}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Role({ member }) {
  if (!answers(member)) return <span class="bad">{text.silent}</span>;
  return (
    <>
      <span class="dim">{text.role[member.replica ? 'replica' : member.role]}</span>{' '}
      {!member.ready && <span class="bad">{text.notReady}</span>}
    </>
  );
}

function lagOf({ lag, replica, ready, staleness_ms: age, snapshot_bytes: all, snapshot_received_bytes: got = 0 }) {
  if (all) return text.snapshot(got, all);
  return age && (replica || !ready) ? text.aged(Number(lag), age) : number(Number(lag));
}

function Metrics({ member }) {
  const { free_bytes: free, disk_bytes: disk, data_bytes: data, certificate_ends: ends } = member;
  const left = ends - Date.now();
  return (
    <>
      <td>{number(Number(member.revision))}</td>
      <td class={member.lag ? 'warn' : ''}>{lagOf(member)}</td>
      <td class={free < disk * little ? 'bad' : ''}>
        {disk ? (
          <>
            <meter min="0" max="1" value={free / disk} aria-label={text.columns[4]} /> {size(free)}
          </>
        ) : (
          '–'
        )}
      </td>
      <td>{data ? size(data) : '–'}</td>
      <td class={ends && left < soon ? 'bad' : ''}>
        {!ends && text.noCertificate}
        {ends && (left > 0 ? span(left) : text.ended)}
      </td>
      <td>{member.version ?? '–'}</td>
    </>
  );
}

function Actions({ member, members, busy, run }) {
  const { name, role, suffrage } = member;
  const leads = role === 'leader';
  const votes = suffrage === 'voter';
  if (busy === name) return <span role="status">{text.busy}</span>;
  if (members.length === 1) return null;
  return (
    <>
      {leads && (
        <Button kind="small" disabled={Boolean(busy)} onClick={() => run('transfer')}>
          {text.handOver}
        </Button>
      )}
      <Menu
        icon="more"
        kind="quiet small"
        only
        label={text.actions(name)}
        disabled={Boolean(busy)}
        items={[
          !leads && votes && { label: text.transfer, icon: 'star', act: () => run('transfer', name) },
          !votes && { label: text.promote, icon: 'check', act: () => run('promote', name) },
          votes && { label: text.demote, icon: 'undo', act: () => run('demote', name) },
          { label: text.remove, icon: 'trash', danger: true, act: () => run('remove', name) },
        ]}
      />
    </>
  );
}
