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
 * Searches for the records with some words in them.
 * @param {string} query '' searches for nothing
 * @returns what is found so far, with `stop` and `goOn`
 */
export function useTexts(query) {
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
    if (!query) return;
    search({ ...nothing, query });
    return () => running.current.abort();
  }, [query]);
  return { ...(found.query === query ? found : nothing), stop, goOn: () => search({ ...found, stopped: false }) };
}

/** Stops the search of useTexts, or lets it go on. */
export function TextsButton({ found: { busy, next, stopped, error, stop, goOn } }) {
  if (busy) return <Button onClick={stop}>{text.stop}</Button>;
  return !error && (next || stopped) ? <Button onClick={goOn}>{text.goOn}</Button> : null;
}

/** The records that useTexts has found. They appear one by one. */
export function Texts({ found: { hits, searched, busy, next, stopped, error, goOn } }) {
  return (
    <section class="texts" aria-labelledby="texts">
      <h2 id="texts">{text.records}</h2>
      <p class="state dim" role="status">
        {busy ? text.searching : !error && text.searched(hits.length, searched, Boolean(next || stopped))}
      </p>
      <ul>
        {hits.map((hit) => (
          <TextHit key={hit.uri} hit={hit} />
        ))}
      </ul>
      {error && <Failure error={error} retry={goOn} />}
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
