// One listener: what is wrong, what fails, what was given up, and the newest deliveries.
import { useEffect, useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { hookCommands as commands, hooks as common, oneHook as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Head } from '../../ui/head.jsx';
import { href } from '../../ui/router.js';
import { Failure, Loading } from '../../ui/states.jsx';
import { moment } from '../../ui/time.jsx';
import { Condition, Place, titleOf, until } from './about.jsx';
import { plainError } from './condition.js';
import { Letters } from './deadletters.jsx';
import { Commands, tests } from './commands.jsx';
import { failure, hooks } from './state.js';

const first = 20; // deliveries that are shown at once

/** Reads the details again whenever the numbers of the listener change. */
function useDetails(name) {
  const [details, setDetails] = useState(null);
  const [error, setError] = useState(null);
  const [round, setRound] = useState(0);
  const row = JSON.stringify(hooks.value?.all.find((hook) => hook.name === name));
  useEffect(() => {
    let ended = false;
    get(`/__hooks__/${encodeURIComponent(name)}`, { once: true }).then(
      ({ json }) => !ended && (setDetails(json), setError(null)),
      (problem) => !ended && setError(problem),
    );
    return () => (ended = true);
  }, [name, row, round]);
  return { details, error, retry: () => setRound(round + 1) };
}

export function One({ name }) {
  const { details, error, retry } = useDetails(name);
  const hook = hooks.value?.all.find((other) => other.name === name) ?? details?.listeners[0];
  const operator = details?.operator;
  const trouble = error ?? failure.value;
  return (
    <>
      <Head title={hook ? titleOf(hook) : name} up={{ href: href(['hooks']), label: common.title }} />
      <div class="page hooks">
        {!details && (error ? <Failure error={error} retry={retry} /> : <Loading />)}
        {details && trouble && <p class="notice bad">{common.trouble(trouble.message)}</p>}
        {details && hook && (
          <>
            <Condition hook={hook}>{operator && <Commands hook={hook} />}</Condition>
            <Tested name={name} />
            {hook.declared && <p class="dim">{common.sentTo(hook.declared.url)}</p>}
            <Failing partitions={hook.worst ?? []} />
            <Letters name={name} letters={details.dead ?? []} operator={operator} onSent={retry} />
            <Deliveries all={details.deliveries ?? []} />
          </>
        )}
      </div>
    </>
  );
}

function Tested({ name }) {
  const result = tests.value[name];
  if (!result || result === 'busy') return null;
  return (
    <p class={result.taken ? 'good' : 'bad'} role="status">
      {commands.lastTest} {result.taken ? commands.testTaken : plainError(result.error)}
    </p>
  );
}

/** The lists whose next change the receiver does not take. */
export function Failing({ partitions }) {
  if (!partitions.length) return null;
  return (
    <section aria-label={text.failing}>
      <h2>{text.failing}</h2>
      <table class="plain">
        <thead>
          <tr>
            <th scope="col">{text.list}</th>
            <th scope="col">{text.error}</th>
            <th scope="col">{text.tries}</th>
            <th scope="col">{text.next}</th>
          </tr>
        </thead>
        <tbody>
          {partitions.map(({ partition, failures, error, next }) => (
            <tr key={partition}>
              <td>
                <Place uri={partition} />
              </td>
              <td>{plainError(error)}</td>
              <td>{failures}</td>
              <td>{until(Date.parse(next))}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

function Deliveries({ all }) {
  const [whole, setWhole] = useState(false);
  const newest = all.toReversed();
  return (
    <section aria-label={text.deliveries}>
      <h2>{text.deliveries}</h2>
      {!all.length && <p class="dim">{text.noDeliveries}</p>}
      {all.length > 0 && (
        <table class="plain">
          <thead>
            <tr>
              <th scope="col">{text.when}</th>
              <th scope="col">{text.change}</th>
              <th scope="col">{text.result}</th>
            </tr>
          </thead>
          <tbody>
            {newest.slice(0, whole ? undefined : first).map(({ id, attempt, ended, action, path, error }) => (
              <tr key={`${id} ${attempt} ${ended}`}>
                <td>{moment(Date.parse(ended))}</td>
                <td>
                  <Place uri={path} /> <span class="dim">{text.actions[action] ?? action}</span>
                </td>
                <td class={error ? 'bad' : 'good'}>
                  {error ? text.failed(attempt, plainError(error)) : text.taken(attempt)}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {!whole && all.length > first && (
        <Button kind="small" onClick={() => setWhole(true)}>
          {text.all(all.length)}
        </Button>
      )}
    </section>
  );
}
