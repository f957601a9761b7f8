import { isObject, same, stringify } from '../../api/json.js';
import { history as text } from '../../text.js';
import { nameOfPrincipal } from '../principals.js';
import { differences, words } from './merge.js';

const longText = 60;

const show = (value) => (typeof value === 'string' ? value : stringify(value));

/** JSON with a space between the elements of lists, and with escapes for what cannot be seen. */
const literal = (value) =>
  stringify(value, 1)
    ?.replace(/\n */g, ' ')
    .replace(/(?! )[\p{C}\p{Z}]/gu, (unseen) => `\\u{${unseen.codePointAt(0).toString(16)}}`);

/**
 * Shows the differences between two versions, up to most. Long texts are compared word by word. With
 * exact, values are JSON, so that "1" does not look like 1.
 */
export function Differences({ from, to, fromAccess, toAccess, most = 50, exact }) {
  const found = differences(from, to);
  const access = accessChanges(fromAccess, toAccess);
  if (!found.length && !access.length) return <p class="dim">{text.same}</p>;
  return (
    <dl class="diff">
      {found.slice(0, most).map((one) => (
        <div key={stringify(one.path)}>
          <dt>{one.path.join('.')}</dt>
          <dd>
            <Change {...one} exact={exact} />
          </dd>
        </div>
      ))}
      {access.map(({ given, who, permission }) => (
        <div key={who + permission}>
          <dt>{text.access}</dt>
          <dd>
            {given ? (
              <ins>{text.given(nameOfPrincipal(who), permission)}</ins>
            ) : (
              <del>{text.taken(nameOfPrincipal(who), permission)}</del>
            )}
          </dd>
        </div>
      ))}
      {found.length > most && <p class="dim">{text.more(found.length - most)}</p>}
    </dl>
  );
}

/** Shows an old value and a new one. */
export function Change({ from, to, exact }) {
  if (exact) [from, to] = [from, to].map(literal);
  if (typeof from === 'string' && typeof to === 'string' && Math.max(from.length, to.length) > longText) {
    return words(from, to).map((part, i) => {
      const Tag = { both: 'span', from: 'del', to: 'ins' }[part.in];
      return <Tag key={i}>{part.text}</Tag>;
    });
  }
  return (
    <>
      {from !== undefined && <del>{show(from)}</del>}
      {from !== undefined && to !== undefined && ' '}
      {to !== undefined && <ins>{show(to)}</ins>}
    </>
  );
}

function accessChanges(from, to) {
  if (!isObject(from) || !isObject(to) || same(from, to)) return [];
  const changes = [];
  for (const permission of new Set([...Object.keys(from), ...Object.keys(to)])) {
    const before = from[permission] ?? [];
    const after = to[permission] ?? [];
    for (const who of after) if (!before.includes(who)) changes.push({ given: true, who, permission });
    for (const who of before) if (!after.includes(who)) changes.push({ given: false, who, permission });
  }
  return changes;
}
