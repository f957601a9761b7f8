// What happens with a listener, in words.
import { parsePath } from '../../api/paths.js';
import { nameOf } from '../../api/session.js';
import { condition as text, hooks as words, meanings, soon as time, time as amounts } from '../../text.js';
import { Icon } from '../../ui/icon.jsx';
import { href } from '../../ui/router.js';
import { conditionOf, plainError, soonest } from './condition.js';
import { hooks } from './state.js';

/** The name of a listener. Webhooks in metadata have the name that they have there. */
export function titleOf({ name, declared }) {
  return declared ? words.of(declared.hook, parsePath(declared.of).ids.join(' / ')) : name;
}

/** How long it is until a time, by the clock of the server. */
export function until(ms) {
  const seconds = Math.round((ms - (hooks.value?.now || Date.now())) / 1000);
  if (!(seconds > 0)) return time.now;
  if (seconds < 90) return time.in(time.seconds(seconds));
  if (seconds < 90 * 60) return time.in(amounts.minutes(Math.round(seconds / 60)));
  return time.in(amounts.hours(Math.round(seconds / 3600)));
}

/** What an error means, if it is a common one. */
export const meaningOf = (error) => meanings.find(([pattern]) => pattern.test(error))?.[1];

/** The condition of a listener in a few words. */
function brief(hook) {
  const { kind } = conditionOf(hook);
  switch (kind) {
    case 'paused':
      return text.paused(nameOf(hook.paused.by), hook.paused.reason);
    case 'lost':
      return text.lost(hook.lagged.from + 1, hook.lagged.to);
    case 'failing':
      return text.failing(hook.failing);
    case 'dead':
      return text.dead(hook.dead_letters);
    case 'busy':
      return text.busy(hook.partitions);
    default:
      return text[kind];
  }
}

const asked = (hook) => (hook.asked ?? []).map((command) => text.asked[command]).join('. ');

/** One line for the table. */
export function Sentence({ hook }) {
  const { kind } = conditionOf(hook);
  const { next, error } = soonest(hook);
  return (
    <small>
      {brief(hook)}
      {kind === 'failing' && `: ${plainError(error)}. ${text.next(until(next))}`}
      {hook.asked && <b> {asked(hook)}</b>}
    </small>
  );
}

/** The condition with what it means and what to do. The children are buttons. */
export function Condition({ hook, children }) {
  const { kind, bad, icon } = conditionOf(hook);
  const { next, error } = soonest(hook);
  return (
    <section class={`condition ${bad ? 'help' : kind}`} aria-label={brief(hook)}>
      <Icon name={icon} />
      <div>
        <h2>{brief(hook)}</h2>
        {kind === 'failing' && (
          <p>
            <code>{plainError(error)}</code> {meaningOf(error)}
          </p>
        )}
        {text[`${kind}Help`] && <p>{kind === 'failing' ? text.failingHelp(until(next)) : text[`${kind}Help`]}</p>}
        {hook.asked && (
          <p role="status">
            <b>{asked(hook)}</b>
          </p>
        )}
      </div>
      {children}
    </section>
  );
}

/** An object of the API by its ids, as a link to its screen unless plain is set. */
export function Place({ uri, plain }) {
  const at = parsePath(uri);
  if (!at) return <bdi>{uri || '–'}</bdi>;
  const name = [...at.ids, at.group].filter(Boolean).join(' / ');
  if (plain) return <bdi>{name}</bdi>;
  const to = at.group ? ['data', ...at.ids, '-', 'groups'] : ['data', ...at.ids];
  return <a href={href(to)}>{name}</a>;
}
