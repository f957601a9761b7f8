// The schema of a collection: a table of its fields, and its JSON. Both edit the same draft.
import { useEffect, useState } from 'preact/hooks';
import { isObject, put, same } from '../../api/json.js';
import { list, path } from '../../api/paths.js';
import { can, readonly } from '../../api/service.js';
import { snapshot } from '../../api/snapshot.js';
import { load } from '../../objects/collection.js';
import { Code } from '../../objects/edit/code.jsx';
import { Conflict } from '../../objects/edit/conflict.jsx';
import { draftOf, release } from '../../objects/edit/draft.js';
import { Foot } from '../../objects/edit/foot.jsx';
import { useSaving } from '../../objects/edit/saving.js';
import { schema as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Line } from '../../ui/copy.jsx';
import { useKeys } from '../../ui/keys.jsx';
import { Empty, Failure, Loading } from '../../ui/states.jsx';
import { say } from '../../ui/toast.jsx';
import { Compare, most, useComparison } from './compare.jsx';
import { propose } from './fields.js';
import { Fields } from './table.jsx';

/** @param {{ids: string[]}} props bucket and collection */
export function Schema({ ids }) {
  const [draft] = useState(() => draftOf(path(...ids)));
  const saving = useSaving(draft, { onSaved: () => load(...ids, true) });
  const { schema: given } = draft.value.value;
  const schema = isObject(given) ? given : null;
  const comparison = useComparison(ids, schema);
  const { result } = comparison;
  const misfits = result?.done ? result.wrong.length : 0;
  /** Checks the stored records first. If some do not fit, the user can save anyway. */
  const submit = async () => {
    const changed = schema && !same(schema, draft.base.value?.schema);
    if (changed && draft.broken.value === null && !result?.done) {
      const found = await comparison.run();
      if (!found || found.problem || found.wrong.length) return;
    }
    saving.submit();
  };
  useEffect(() => {
    draft.load();
    return () => release(draft);
  }, []);
  useKeys({ 'Ctrl s': submit });
  if (draft.failure.value) return <Failure error={draft.failure.value} retry={() => draft.load()} />;
  if (!draft.base.value) return <Loading />;

  const data = draft.value.value;
  const change = (next, ui = data.uiSchema) =>
    draft.edit(put(put(data, 'schema', next), 'uiSchema', ui && Object.keys(ui).length ? ui : undefined));
  const make = async () => {
    try {
      let records = [];
      for await (const { objects } of snapshot(list('records', ...ids), new AbortController().signal)) {
        records = records.concat(objects);
        if (records.length > most) break;
      }
      change(propose(records, records.length <= most));
      say(text.made(records.length));
    } catch (error) {
      say(error.message, { bad: true });
    }
  };
  const begin = () => change({ type: 'object', properties: { title: { type: 'string', title: 'Title' } } });
  return (
    <>
      {!can('schema') && <Unchecked />}
      {!schema && draft.broken.value === null ? (
        <div class="page">
          <Empty icon="list" title={text.none}>
            <p>{text.noneText}</p>
            {!readonly.value && (
              <div class="row">
                <Button kind="main" icon="plus" onClick={begin}>
                  {text.begin}
                </Button>
                <Button onClick={make}>{text.make}</Button>
              </div>
            )}
          </Empty>
        </div>
      ) : (
        <div class="schema">
          <div class="page">
            <Fields schema={schema ?? {}} ui={data.uiSchema} onChange={change} />
            <div class="row wrap">
              <Button kind="small" onClick={make}>
                {text.make}
              </Button>
              <Compare ids={ids} schema={schema} comparison={comparison} />
            </div>
          </div>
          <Code
            label={text.json}
            value={schema ?? {}}
            broken={draft.broken.value}
            readonly={readonly.value}
            onChange={(next) => change(next)}
            onBroken={(typed) => (draft.broken.value = typed)}
          />
        </div>
      )}
      <Foot
        draft={draft}
        saving={{
          ...saving,
          submit,
          busy: saving.busy || Boolean(result && !result.done),
          note: saving.note || (draft.changed.value && misfits ? text.misfits(misfits) : ''),
          warned: draft.changed.value && misfits > 0,
        }}
      />
      {saving.conflict && <Conflict conflict={saving.conflict} onChoose={saving.choose} onClose={saving.keep} />}
    </>
  );
}

/** Tells users how to make the server check records. */
function Unchecked() {
  return (
    <details class="unchecked">
      <summary>{text.unchecked}</summary>
      <p>{text.howOn}</p>
      <Line label={text.unchecked}>kinto.experimental_collection_schema_validation = true</Line>
    </details>
  );
}
