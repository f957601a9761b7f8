import { useEffect, useId, useRef, useState } from 'preact/hooks';
import { buckets, loadBuckets } from '../../objects/buckets.js';
import { search as text } from '../../text.js';
import { Icon } from '../../ui/icon.jsx';
import { go } from '../../ui/router.js';
import { byId, byName, byUrl, everywhere } from './find.js';

const pause = 250; // ms after the last key, before the server is asked

/**
 * An input with the results below. The arrow keys choose a result, and Enter opens it.
 * @param {object} props
 * @param {{name: string, label: string, icon: string}[]} props.sections are found by their label
 * @param {string} [props.query]
 * @param {(query: string) => void} [props.onChange]
 * @param {() => void} [props.onOpen]
 * @param {() => void} [props.onEnter] is called for Enter without a result: the screen has others. Without it, the last
 *   result leads to the search in texts.
 * @param {*} [props.children] are beside the input, where no result that comes late can move them
 */
export function Find({ sections, query: initial = '', onChange = () => {}, onOpen = () => {}, onEnter, children }) {
  const [query, setQuery] = useState(initial);
  const [found, setFound] = useState({ hits: [], state: '' });
  const [at, setAt] = useState(0);
  const id = useId();
  const told = useRef(initial);
  useEffect(() => {
    if (initial !== told.current) setQuery(initial); // the address has changed, and not because of this input
  }, [initial]);
  useEffect(() => {
    if (!buckets.value) loadBuckets();
  }, []);
  useEffect(() => {
    setAt(0);
    setFound({ hits: [], state: '' });
    const stop = new AbortController();
    const timer = setTimeout(() => look(query.trim(), stop.signal), pause);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [query, Boolean(buckets.value)]);

  const look = async (wanted, signal) => {
    told.current = wanted;
    onChange(wanted);
    const hits = [];
    try {
      for await (const { hits: more, done, all } of byId(wanted, signal)) {
        hits.push(...more);
        if (!signal.aborted) setFound({ hits: [...hits], state: done < all ? text.looking(done, all) : '' });
      }
    } catch (error) {
      if (!signal.aborted) setFound({ hits, state: error.message });
    }
  };
  const all = [...byUrl(query), ...byName(query, sections), ...found.hits, ...(onEnter ? [] : everywhere(query))];
  const open = (hit) => {
    go(hit.href);
    onOpen();
  };
  const press = (event) => {
    const to = { ArrowDown: at + 1, ArrowUp: at - 1 }[event.key];
    if (to !== undefined) setAt((to + all.length) % Math.max(1, all.length));
    else if (event.key === 'Enter' && all[at]) open(all[at]);
    else if (event.key === 'Enter' && onEnter) onEnter();
    else return;
    event.preventDefault();
  };
  return (
    <div class="find">
      <div class="ask">
        <input
          class="input"
          type="search"
          role="combobox"
          aria-label={text.label}
          aria-expanded={all.length > 0}
          aria-controls={id}
          aria-activedescendant={all[at] ? `${id}-${at}` : undefined}
          aria-autocomplete="list"
          placeholder={text.placeholder}
          autofocus
          autocomplete="off"
          spellcheck={false}
          value={query}
          onInput={(event) => setQuery(event.target.value)}
          onKeyDown={press}
        />
        {children}
      </div>
      <ul id={id} role="listbox" aria-label={text.results}>
        {all.map((hit, i) => (
          <li
            key={hit.href + hit.icon}
            id={`${id}-${i}`}
            role="option"
            aria-selected={i === at}
            onClick={() => open(hit)}
            onMouseMove={() => setAt(i)}
          >
            <Icon name={hit.icon} />
            <b>
              <bdi>{hit.name}</bdi>
            </b>
            <span class="dim">{hit.where}</span>
          </li>
        ))}
      </ul>
      <p class="dim" role="status">
        {found.state || (query && !all.length && !onEnter ? text.none : '')}
      </p>
    </div>
  );
}
