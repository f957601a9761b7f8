import { useLayoutEffect, useState } from 'preact/hooks';
import { setFilter } from '../../objects/list/filterbar.jsx';
import { indexes as text } from '../../text.js';
import { searchIn } from './advice.js';

/** Searches the text index of a collection, if it has one. The words become part of the filter. */
export function SearchBox({ meta, filter }) {
  const { name, words } = searchIn(meta, filter);
  const [typed, setTyped] = useState(words);
  useLayoutEffect(() => setTyped(words), [words]);
  if (!name) return null;
  const submit = (event) => {
    event.preventDefault();
    const query = new URLSearchParams(filter);
    if (typed.trim()) query.set(name, typed);
    else query.delete(name);
    setFilter(String(query));
  };
  return (
    <form role="search" onSubmit={submit}>
      <input
        class="input"
        type="search"
        aria-label={text.search}
        placeholder={text.search}
        value={typed}
        onInput={(event) => setTyped(event.target.value)}
      />
    </form>
  );
}
