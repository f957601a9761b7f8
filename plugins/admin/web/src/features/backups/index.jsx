// The section Backups: how old the last good one is, what can be restored, and the command for it.
import { useEffect, useState } from 'preact/hooks';
import { get, request } from '../../api/client.js';
import { readonly } from '../../api/service.js';
import { backups as text, count as number, size } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Line } from '../../ui/copy.jsx';
import { Field } from '../../ui/field.jsx';
import { Head } from '../../ui/head.jsx';
import { Empty, Failure, Loading } from '../../ui/states.jsx';
import { Ago, moment } from '../../ui/time.jsx';
import { say } from '../../ui/toast.jsx';

const busyPause = 1000; // ms between requests while something is being done
const idlePause = 30_000;

const isGood = (archive) => !archive.problem && !archive.check?.fault;

export function Backups() {
  const [report, setReport] = useState(null);
  const [failure, setFailure] = useState(null);
  const [asked, setAsked] = useState(0); // each command has the state read at once
  const busy = report?.making || report?.checking;
  useEffect(() => {
    const stop = new AbortController();
    let timer;
    const look = async () => {
      try {
        if (!document.hidden) setReport((await get('/__backups__', { signal: stop.signal })).json);
        setFailure(null);
      } catch (error) {
        if (!stop.signal.aborted) setFailure(error);
      }
      if (!stop.signal.aborted) timer = setTimeout(look, busy ? busyPause : idlePause);
    };
    look();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [asked, Boolean(busy)]);

  const command = async (path, message) => {
    try {
      await request('POST', path, { body: {} });
      if (message) say(message);
    } catch (error) {
      say(error.message, { bad: true });
    }
    setAsked((n) => n + 1);
  };
  const check = (name) => command(`/__backups__/${encodeURIComponent(name)}/verify`);
  return (
    <main class="content" id="main" tabindex="-1">
      <Head title={text.title}>
        {report?.to && !readonly.value && (
          <Button kind="main" disabled={report.making} onClick={() => command('/__backups__', text.asked)}>
            {text.now}
          </Button>
        )}
      </Head>
      {!report && (failure ? <Failure error={failure} retry={() => setAsked((n) => n + 1)} /> : <Loading />)}
      {report && !report.to && <Off />}
      {report?.to && (
        <div class="page backups">
          <Standing report={report} />
          <Windows windows={report.windows} />
          {report.archives.length > 0 && <Archives report={report} check={readonly.value ? null : check} />}
          {report.archives.length > 0 && <Restore report={report} />}
        </div>
      )}
    </main>
  );
}

function Off() {
  return (
    <Empty icon="backups" title={text.off}>
      <p>{text.offText}</p>
      <Line label={text.offText}>{'quinto.backup_to = backups\nquinto.archive_log = true'}</Line>
    </Empty>
  );
}

function Standing({ report }) {
  const { archives, next, error, log, making, to, node } = report;
  const last = archives.find(isGood);
  const due = Date.parse(next) - Date.now();
  const faults = [
    error && text.failing(error),
    log?.error && text.logFailing(log.error),
    log?.gap && text.gap(log.gap),
    ...archives.filter((archive) => archive.problem).map((archive) => archive.problem),
  ].filter(Boolean);
  return (
    <section>
      <h2>{text.last}</h2>
      <p class={`age ${last ? '' : 'bad'}`}>{last ? text.ago(Math.max(0, Date.now() - last.made)) : text.none}</p>
      <p role="status">{making ? text.making : Date.parse(next) > 0 && text.next(due)}</p>
      <p class="dim">{text.place(to, node)}</p>
      {faults.map((fault) => (
        <p key={fault} class="bad fault">
          {fault}
        </p>
      ))}
    </section>
  );
}

function Windows({ windows }) {
  if (!windows.length) return null;
  return (
    <section aria-labelledby="windows">
      <h2 id="windows">{text.windows}</h2>
      <ul>
        {windows.toReversed().map(({ from, to }) => (
          <li key={from}>{to > from ? text.window(moment(from), moment(to)) : text.point(moment(from))}</li>
        ))}
      </ul>
    </section>
  );
}

function Archives({ report, check }) {
  const { archives, checking } = report;
  return (
    <section aria-labelledby="archives">
      <h2 id="archives">{text.archives}</h2>
      <div class="few" role="region" aria-labelledby="archives" tabindex="0">
        <table>
          <thead>
            <tr>
              {text.columns.slice(0, check ? undefined : -1).map((title) => (
                <th key={title} scope="col">
                  {title}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {archives.map((archive) => (
              <tr key={archive.name}>
                <th scope="row" title={archive.name}>
                  {archive.made ? moment(archive.made) : archive.name}
                </th>
                <td>{archive.bytes ? size(archive.bytes) : '–'}</td>
                <td>{archive.made ? number(Number(archive.revision)) : '–'}</td>
                <td class="fault">
                  <Checked archive={archive} />
                </td>
                {check && (
                  <td class="act">
                    {checking === archive.name ? (
                      <span role="status">{text.checking}</span>
                    ) : (
                      <Button
                        kind="small"
                        disabled={Boolean(checking)}
                        aria-label={text.checkOf(archive.made ? moment(archive.made) : archive.name)}
                        onClick={() => check(archive.name)}
                      >
                        {text.check}
                      </Button>
                    )}
                  </td>
                )}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

function Checked({ archive: { check, problem } }) {
  const fault = check?.fault || problem;
  if (fault) return <span class="bad">{text.damaged(fault)}</span>;
  return (
    <>
      <span class="good">{text.sound}</span> <span class="dim">{check ? <Ago ms={check.time} /> : text.whenMade}</span>
    </>
  );
}

function Restore({ report }) {
  const [when, setWhen] = useState('');
  const to = when ? new Date(when).toISOString() : 'latest';
  const from = report.to + (report.archives.some((archive) => archive.encrypted) ? ' --identity KEY_FILE' : '');
  return (
    <section class="form" aria-labelledby="restore">
      <h2 id="restore">{text.restore}</h2>
      <p>{text.restoreText}</p>
      <Field label={text.moment} help={text.momentHelp}>
        {(props) => (
          <input
            {...props}
            class="input"
            type="datetime-local"
            step="1"
            value={when}
            onInput={(event) => setWhen(event.target.value)}
          />
        )}
      </Field>
      <Line label={text.command}>{`quinto restore --from ${from} --to ${to} --data NEW_FOLDER --name n1`}</Line>
    </section>
  );
}
