import { useEffect, useId, useState } from 'preact/hooks';
import { nameOf, session } from '../../api/session.js';
import { authenticated, everyone, explain, nameOfPrincipal, principalOf } from '../../objects/principals.js';
import { access as text } from '../../text.js';
import { Field } from '../../ui/field.jsx';
import { Icon } from '../../ui/icon.jsx';
import { accessTo, nameOfObject } from './place.js';

const pause = 250; // ms after the last key, before the server is asked
const most = 5; // reasons to list

/**
 * Answers "What can this person do?", with the reasons.
 * @param {{place: {uri: string, kind: string}, groups: {uri: string}[], all: any[] | null}} props all: null if the
 *   user can only ask about himself; a new value makes the question be asked again
 */
export function Explain({ place, groups, all }) {
  const [typed, setTyped] = useState(all ? '' : nameOf(session.value?.user));
  const [answer, setAnswer] = useState(null);
  const id = useId();
  const known = [everyone, authenticated, ...groups.map(({ uri }) => uri)];
  const name = typed.trim();
  const mine = name === nameOf(session.value?.user) && session.value?.user;
  const who = known.find((one) => nameOfPrincipal(one) === name) ?? (mine || principalOf(name));
  useEffect(() => {
    if (!who) return setAnswer(null);
    const stop = new AbortController();
    const take = (found) => !stop.signal.aborted && setAnswer(found);
    const timer = setTimeout(
      () => explain(place.uri, who, stop.signal).then(take, (error) => take({ error })),
      answer ? pause : 0,
    );
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [who, place.uri, all]);
  return (
    <div class="explain">
      <Field label={text.question}>
        {(props) => (
          <input
            {...props}
            class="input"
            placeholder={text.example}
            value={typed}
            onInput={(event) => setTyped(event.target.value)}
            autocomplete="off"
            aria-controls={id}
            list={`${id}-known`}
          />
        )}
      </Field>
      <datalist id={`${id}-known`}>
        {known.map((one) => (
          <option key={one} value={nameOfPrincipal(one)} />
        ))}
      </datalist>
      <div id={id} role="status">
        {answer?.error && <p class="bad">{answer.error.status === 403 ? text.onlyYou : answer.error.message}</p>}
        {Array.isArray(answer) && (
          <dl>
            {answer.map((one) => (
              <Answer key={one.permission} {...one} who={who} place={place} />
            ))}
          </dl>
        )}
      </div>
    </div>
  );
}

function Answer({ permission, because, hidden = [], who, place }) {
  const blind = hidden.filter((one) => one !== 'settings');
  const yes = because.length > 0;
  const word = yes ? text.can : blind.length ? text.unclear : text.cannot;
  return (
    <div>
      <dt class={yes ? 'good' : blind.length ? 'dim' : 'bad'}>
        <Icon name={yes ? 'check' : blind.length ? 'search' : 'close'} />
        {word(text.permissions[permission] ?? permission)}
      </dt>
      <dd>
        {because.slice(0, most).map((reason, i) => (
          <div key={i}>
            <Reason {...reason} who={who} here={place.uri} />
          </div>
        ))}
        {because.length > most && <div class="dim">{text.moreReasons(because.length - most)}</div>}
        {!yes && blind.length > 0 && text.blind(blind.map(nameOfObject))}
        {!yes && !blind.length && text.needs[place.kind]}
        {!yes && hidden.includes('settings') && ` ${text.settingsMay}`}
      </dd>
    </div>
  );
}

function Reason({ uri, permission, as, setting, who, here }) {
  const through = as === who ? '' : text.as(nameOfPrincipal(as));
  const what = text.permissions[permission] ?? permission;
  return (
    <>
      {text.can(what) + (setting ? text.by : '')} <Source uri={uri} setting={setting} here={here} />
      {through}
    </>
  );
}

/** The place that gives a permission, as a link. */
export function Source({ uri, setting, here }) {
  if (setting) {
    return (
      <>
        {text.setting} <code>{setting}</code>
      </>
    );
  }
  return uri === here ? text.here : <a href={accessTo(uri)}>{nameOfObject(uri)}</a>;
}
