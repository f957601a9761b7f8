// Lets the user choose and order the columns.
import { useEffect, useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { put } from '../../api/json.js';
import { list } from '../../api/paths.js';
import { readonly } from '../../api/service.js';
import { share } from '../../objects/collection.js';
import { allFields, chosenColumns, titleOf } from '../../objects/list/columns.js';
import { columns as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Check } from '../../ui/field.jsx';
import { Popover } from '../../ui/popover.jsx';
import { go, withQuery } from '../../ui/router.js';

const probe = 20; // records in which to look for fields

/** @param {{ids: string[], meta: any, fields: string[], rows: any[], sort: string}} props sort: chosen by the user */
export function ColumnsMenu({ ids, meta, fields, rows, sort }) {
  const chosen = chosenColumns(...ids);
  const [whole, setWhole] = useState([]); // the rows have only the fields that are shown
  useEffect(() => {
    if (!rows.length) return;
    get(`${list('records', ...ids)}?_limit=${probe}`).then(
      ({ json }) => setWhole(json.data),
      () => {}, // the list shows the failure
    );
  }, [ids.join(), rows.length > 0]);
  const set = (next, rest = chosen.value) => {
    chosen.value = { ...rest, fields: next };
    go(withQuery({ cols: next?.join(',') }), { replace: true });
  };
  const all = [...fields, ...allFields(meta, [...rows, ...whole]).filter((field) => !fields.includes(field))];
  const hidden = all.slice(fields.length).filter((field) => field !== 'id').length;
  const swap = (i, j) => set(fields.with(i, fields[j]).with(j, fields[i]));

  /** Stores the columns and the order in the metadata, where kinto-admin also reads them. */
  const everybody = (close) => {
    close();
    share(ids, (data) => put(put(data, 'displayFields', fields), 'sort', sort || data.sort), text.shared);
  };
  return (
    <Popover icon="columns" kind="quiet small" only={!hidden} name={text.title} label={hidden ? text.hidden(hidden) : text.title}>
      {(close) => (
        <div class="columns">
          <ul>
            {all.map((field, i) => (
              <li key={field} class="row">
                <Check
                  label={titleOf(meta, field)}
                  checked={fields.includes(field)}
                  disabled={fields.length === 1 && fields[0] === field}
                  onChange={() =>
                    set(fields.includes(field) ? fields.filter((one) => one !== field) : [...fields, field])
                  }
                />
                {i < fields.length && (
                  <>
                    <Button icon="up" kind="quiet small" only disabled={!i} onClick={() => swap(i, i - 1)}>
                      {text.up(field)}
                    </Button>
                    <Button
                      icon="sink"
                      kind="quiet small"
                      only
                      disabled={i === fields.length - 1}
                      onClick={() => swap(i, i + 1)}
                    >
                      {text.down(field)}
                    </Button>
                  </>
                )}
              </li>
            ))}
          </ul>
          <div class="row end">
            <Button kind="quiet small" onClick={() => set(undefined, {})}>
              {text.reset}
            </Button>
            {!readonly.value && (
              <Button kind="small" onClick={() => everybody(close)}>
                {text.share}
              </Button>
            )}
          </div>
        </div>
      )}
    </Popover>
  );
}
