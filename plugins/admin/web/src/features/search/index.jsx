// The search screen. app/palette.jsx opens a part of it with Ctrl K.
import { search as text } from '../../text.js';
import { Head } from '../../ui/head.jsx';
import { go, route, withQuery } from '../../ui/router.js';
import { isText } from './find.js';
import { Find } from './find.jsx';
import { hitHref, Texts, TextsButton, useTexts } from './texts.jsx';

export function Search({ sections }) {
  const query = route.value.query.get('q') ?? '';
  const found = useTexts(isText(query) ? query : '');
  return (
    <main class="content" id="main" tabindex="-1">
      <Head title={text.title} />
      <div class="page">
        <p class="dim">{text.about}</p>
        <Find
          sections={sections}
          query={query}
          onChange={(q) => route.value.path[0] === 'search' && go(withQuery({ q }), { replace: true })}
          onEnter={() => found.hits.length && go(hitHref(found.hits[0]))}
        >
          {isText(query) && <TextsButton found={found} />}
        </Find>
        {isText(query) && <Texts found={found} />}
      </div>
    </main>
  );
}
