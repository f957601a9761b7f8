// The section Cluster: the nodes, what is wrong with them, and commands.
import { useEffect } from 'preact/hooks';
import { readonly } from '../../api/service.js';
import { cluster as text, count as number } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Head } from '../../ui/head.jsx';
import { Failure, Loading } from '../../ui/states.jsx';
import { Alarms } from './alarms.jsx';
import { Chart } from './chart.jsx';
import { Commands } from './commands.jsx';
import { command, Nodes } from './nodes.jsx';
import { RestartGuide } from './restart.jsx';
import { mayOperate } from './rights.js';
import { failure, follow, former, loadFormer, samples, status } from './store.js';
import { count } from './votes.js';

export function Cluster() {
  useEffect(() => {
    const stop = new AbortController();
    follow(stop.signal);
    return () => stop.abort();
  }, []);
  useEffect(() => {
    loadFormer().catch(() => {});
  }, [mayOperate.value]);
  const now = status.value;
  return (
    <main class="content" id="main" tabindex="-1">
      <Head title={text.title}>{now && <RestartGuide />}</Head>
      {!now && (failure.value ? <Failure error={failure.value} /> : <Loading />)}
      {now && (
        <div class="page cluster">
          <Standing status={now} />
          <Alarms status={now} />
          <Nodes members={now.members} />
          <Charts />
          {mayOperate.value && !readonly.value && former.value.length > 0 && <Former members={now.members} />}
          <Commands members={now.members} />
        </div>
      )}
    </main>
  );
}

function Standing({ status: { leader, members, term, revision } }) {
  const ready = members.filter((member) => member.ready).length;
  const since = members.find(({ name }) => name === leader)?.leader_since;
  const { spare } = count(members);
  return (
    <p class="standing">
      <b>
        <span class={`dot ${ready === members.length ? 'live' : 'ended'}`} /> {text.ready(ready, members.length)}
      </b>
      {leader ? (
        <span>{text.leader(leader, since && Math.max(1, Date.now() - since))}</span>
      ) : (
        <b class="bad">{text.noLeader}</b>
      )}
      <span class="dim">{text.term(term)}</span>
      <span class="dim">{text.revision(Number(revision))}</span>
      <span class={spare < 0 ? 'bad' : ''}>{text.away(spare)}</span>
    </p>
  );
}

function Charts() {
  const points = (key) =>
    samples.value
      .filter((sample) => sample[key] !== undefined)
      .map((sample) => ({ at: sample.at, value: sample[key] }));
  const slow = points('slow');
  return (
    <section class="charts" aria-label={text.charts}>
      <Chart label={text.writes} points={points('writes')} show={(n) => number(Math.round(n))} />
      <Chart label={text.lag} points={points('lag')} show={number} />
      <Chart label={text.slow} points={slow} show={(ms) => `${number(Math.ceil(ms))} ms`} />
    </section>
  );
}

function Former({ members }) {
  return (
    <section aria-labelledby="former">
      <h2 id="former">{text.former}</h2>
      <p class="dim">{text.formerText}</p>
      <p class="row">
        {former.value.map((name) => (
          <Button key={name} kind="small" onClick={() => command(members, 'forget', name)}>
            {text.forget(name)}
          </Button>
        ))}
      </p>
    </section>
  );
}
