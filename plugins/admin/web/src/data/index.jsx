// The section Data: the tree on the left, and next to it the overview, a bucket or a collection.
import { useEffect, useState } from 'preact/hooks';
import { readonly } from '../api/service.js';
import { buckets } from '../objects/buckets.js';
import { lazy } from '../ui/lazy.jsx';
import { route } from '../ui/router.js';
import { Make } from './make.jsx';
import { Overview } from './overview/index.jsx';
import { Tree } from './tree.jsx';

const loadScreens = () => import('./screens.js');
const Collection = lazy(loadScreens, 'Collection');
const Bucket = lazy(loadScreens, 'Bucket');

export function Data() {
  const [, bucket, collection] = route.value.path;
  const [making, setMaking] = useState(false);
  const make = () => setMaking(true);
  // The user will probably open a collection next. Without buckets, there is none.
  const any = buckets.value?.length > 0;
  useEffect(() => void (any && loadScreens().catch(() => {})), [any]);
  return (
    <div class={`data ${bucket ? 'inside' : ''}`}>
      <Tree onNew={readonly.value ? undefined : make} />
      <main class="content" id="main" tabindex="-1">
        {!bucket && <Overview onNew={make} />}
        {bucket && (!collection || collection === '-') && <Bucket key={bucket} id={bucket} />}
        {bucket && collection && collection !== '-' && (
          <Collection key={`${bucket}/${collection}`} bucket={bucket} id={collection} />
        )}
      </main>
      {making && <Make kind="bucket" onClose={() => setMaking(false)} />}
    </div>
  );
}
