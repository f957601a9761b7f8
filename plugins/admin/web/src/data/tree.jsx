import { useEffect, useState } from 'preact/hooks';
import { session } from '../api/session.js';
import { buckets, failure, findBuckets, loadBuckets, moreBuckets, nextBuckets, openBucket, pins } from '../objects/buckets.js';
import { tree as text } from '../text.js';
import { Button } from '../ui/button.jsx';
import { Icon } from '../ui/icon.jsx';
import { href, route } from '../ui/router.js';
import { Failure, Loading } from '../ui/states.jsx';

const pause = 300; // ms after the last key, before the server is asked

/** The pinned collections, and all buckets with their collections. */
export function Tree({ onNew }) {
  const [find, setFind] = useState('');
  const user = session.value?.user;
  useEffect(() => {
    if (user && !buckets.value) loadBuckets();
    const back = () => !document.hidden && session.value && loadBuckets();
    document.addEventListener('visibilitychange', back);
    return () => document.removeEventListener('visibilitychange', back);
  }, [user]);

  useEffect(() => {
    const timer = setTimeout(() => find && findBuckets(find).catch(() => {}), pause);
    return () => clearTimeout(timer);
  }, [find]);

  const words = find
    .toLowerCase()
    .split(/[\s/]+/)
    .filter(Boolean);
  const matches = (name) => words.every((word) => name.toLowerCase().includes(word));
  const own = buckets.value?.filter((bucket) => !bucket.shared) ?? [];
  const shared = buckets.value?.filter((bucket) => bucket.shared) ?? [];
  return (
    <nav class="tree" aria-label={text.label}>
      <input
        class="input"
        type="search"
        placeholder={text.find}
        aria-label={text.find}
        value={find}
        onInput={(event) => setFind(event.target.value)}
      />
      <div class="scroll">
        {!buckets.value && !failure.value && <Loading rows={5} />}
        {failure.value && <Failure error={failure.value} retry={loadBuckets} />}
        {!find && pins.value.length > 0 && (
          <section>
            <h2>{text.pinned}</h2>
            <ul>
              {pins.value.map((pin) => (
                <Leaf key={pin} name={pin} ids={pin.split('/')} icon="star" />
              ))}
            </ul>
          </section>
        )}
        {own.map((bucket) => (
          <Bucket key={bucket.id} bucket={bucket} matches={matches} all={!find} />
        ))}
        {nextBuckets.value && (
          <Button kind="quiet small" onClick={moreBuckets}>
            {text.more}
          </Button>
        )}
        {shared.length > 0 && <h2 class="shared">{text.shared}</h2>}
        {shared.map((bucket) => (
          <Bucket key={bucket.id} bucket={bucket} matches={matches} all={!find} />
        ))}
      </div>
      {onNew && (
        <Button icon="plus" kind="quiet" onClick={onNew}>
          {text.newBucket}
        </Button>
      )}
    </nav>
  );
}

function Bucket({ bucket, matches, all }) {
  const { id, collections, more, shared } = bucket;
  const here = route.value.path[1] === id;
  const found = collections?.filter((collection) => matches(`${id}/${collection}`)) ?? [];
  if (!all && !found.length && !matches(id)) return null;
  return (
    <section>
      <h3>
        {shared ? (
          <span>{id}</span>
        ) : (
          <a href={href(['data', id])} aria-current={here && !route.value.path[2] ? 'page' : undefined}>
            {id === session.value?.bucket ? text.own : id}
          </a>
        )}
      </h3>
      <ul>
        {found.map((collection) => (
          <Leaf key={collection} name={collection} ids={[id, collection]} />
        ))}
      </ul>
      {!collections && (
        <Button kind="quiet small" icon="down" onClick={() => openBucket(id)}>
          {text.open}
        </Button>
      )}
      {more && (
        <a class="rest" href={href(['data', id])}>
          {text.all}
        </a>
      )}
    </section>
  );
}

function Leaf({ name, ids, icon }) {
  const { path } = route.value;
  const here = path[0] === 'data' && path[1] === ids[0] && path[2] === ids[1];
  return (
    <li>
      <a href={href(['data', ...ids])} aria-current={here ? 'page' : undefined}>
        {icon && <Icon name={icon} />}
        <span>{name}</span>
      </a>
    </li>
  );
}
