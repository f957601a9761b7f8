import { useEffect, useRef, useState } from 'preact/hooks';
import { search as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { href } from '../../ui/router.js';
import { Failure } from '../../ui/states.jsx';
import { Ago } from '../../ui/time.jsx';
import { byText } from './texts.js';

const nothing = { hits: [], searched: 0, next: undefined, busy: true, error: null };

export const hitHref = ({ bucket_id: bucket, collection_id: collection, id }) => href(['data', bucket, collection, id]);

/**
 * The records with some words in them. They appear when they are found.
 * @param {{query: string, onFirst: (href: string | null) => void}} props onFirst gets the address of the first hit
 */
export function Texts({ query, onFirst }) {
  const [found, setFound] = useState(nothing);
  const running = useRef(null);

  /** Searches from where the last answer ended. If that was stopped, some records come again. */
  const search = async (before) => {
    const stop = new AbortController();
    running.current = stop;
    const seen = new Map(before.hits.map((hit) => [hit.uri, hit]));
    const show = (changes) => !stop.signal.aborted && setFound((now) => ({ ...now, ...changes }));
    setFound({ ...before, busy: true, error: null });
    try {
      for await (const { hits, end } of byText(query, before.next, stop.signal)) {
        for (const hit of hits) seen.set(hit.uri, hit);
        show({ hits: [...seen.values()] });
        if (end) show({ busy: false, next: end.next, searched: before.searched + end.searched });
      }
    } catch (error) {
      show({ busy: false, error });
    }
  };
  const stop = () => {
    running.current.abort();
    setFound((now) => ({ ...now, busy: false, stopped: true }));
  };
  useEffect(() => {
    search(nothing);
    return () => running.current.abort();
  }, [query]);
  useEffect(() => onFirst(found.hits.length ? hitHref(found.hits[0]) : null), [found.hits[0]]);

  const { hits, busy, next, stopped, error } = found;
  return (
    <section class="texts" aria-labelledby="texts">
      <h2 id="texts">{text.records}</h2>
      <div class="state">
        <span class="dim" role="status">
          {busy ? text.searching : !error && text.searched(hits.length, found.searched, Boolean(next || stopped))}
        </span>
        {busy && <Button onClick={stop}>{text.stop}</Button>}
        {!busy && !error && (next || stopped) && (
          <Button onClick={() => search({ ...found, stopped: false })}>{text.goOn}</Button>
        )}
      </div>
      <ul>
        {hits.map((hit) => (
          <TextHit key={hit.uri} hit={hit} />
        ))}
      </ul>
      {error && <Failure error={error} retry={() => search(found)} />}
    </section>
  );
}

function TextHit({ hit }) {
  return (
    <li>
      <a href={hitHref(hit)}>
        <bdi>{hit.id}</bdi>
      </a>
      <span class="dim">
        {hit.bucket_id} / {hit.collection_id} · <Ago ms={hit.last_modified} />
      </span>
      {hit.matches.map(({ field, text: pieces }) => (
        <p key={field}>
          <span class="dim">{field}</span>
          <bdi>{pieces.map((piece, i) => (i % 2 ? <mark key={i}>{piece}</mark> : piece))}</bdi>
        </p>
      ))}
    </li>
  );
}
