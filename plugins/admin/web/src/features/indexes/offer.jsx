import { readonly } from '../../api/service.js';
import { share } from '../../objects/collection.js';
import { indexes as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { advise, declaredIn, nameFor, withIndex } from './advice.js';

const many = 10_000; // records: reading fewer is fast enough

/** Offers an index if the server had to read many records for a list. */
export function Offer({ ids, meta, filter, sort, scanned }) {
  const index = scanned >= many && advise(meta, filter, sort);
  if (!index) return null;
  const name = nameFor(index.fields, Object.keys(declaredIn(meta)));
  const create = () => share(ids, (data) => withIndex(data, name, index), text.added(name));
  return (
    <div class="notice" role="status">
      <span class="fill">{text.slow(scanned, index.fields.join(', '))}</span>
      {!readonly.value && (
        <Button kind="small" onClick={create}>
          {text.accept}
        </Button>
      )}
    </div>
  );
}
