// The search screen. search/palette.jsx opens a part of it with Ctrl K.
import { useRef } from 'preact/hooks';
import { Head } from '../../app/frame.jsx';
import { go, route, withQuery } from '../../ui/router.js';
import { search as text } from '../../text.js';
import { isText } from './find.js';
import { Find } from './find.jsx';
import { Texts } from './texts.jsx';

export function Search() {
  const query = route.value.query.get('q') ?? '';
  const first = useRef(null);
  return (
    <main class="content" id="main" tabindex="-1">
      <Head title={text.title} />
      <div class="page">
        <p class="dim">{text.about}</p>
        <Find
          query={query}
          onChange={(q) => route.value.path[0] === 'search' && go(withQuery({ q }), { replace: true })}
          onEnter={() => first.current && go(first.current)}
        />
        {isText(query) && <Texts key={query} query={query} onFirst={(to) => (first.current = to)} />}
      </div>
    </main>
  );
}
