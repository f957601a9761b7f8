// The metadata of a collection or a bucket, and deleting it.
import { useEffect, useState } from 'preact/hooks';
import { request } from '../../api/client.js';
import { list, path } from '../../api/paths.js';
import { can, publishing, readonly } from '../../api/service.js';
import { loadBuckets, pins, recent } from '../../objects/buckets.js';
import { load } from '../../objects/collection.js';
import { Conflict } from '../../objects/edit/conflict.jsx';
import { draftOf, release } from '../../objects/edit/draft.js';
import { Foot } from '../../objects/edit/foot.jsx';
import { Form } from '../../objects/edit/form.jsx';
import { useSaving } from '../../objects/edit/saving.js';
import { attachment, common, settings as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { ask } from '../../ui/dialog.jsx';
import { useKeys } from '../../ui/keys.jsx';
import { go } from '../../ui/router.js';
import { Failure, Loading } from '../../ui/states.jsx';
import { say } from '../../ui/toast.jsx';

// The members that quinto and kinto-admin use. All others are shown below.
const schemas = {
  bucket: { type: 'object', properties: {} },
  collection: {
    type: 'object',
    properties: {
      sort: { type: 'string', title: text.sort, description: text.sortHelp },
      displayFields: { type: 'array', title: text.columns, description: text.columnsHelp, items: { type: 'string' } },
      cache_expires: { type: 'integer', title: text.cache, description: text.cacheHelp },
      attachment: {
        type: 'object',
        title: attachment.title,
        properties: {
          enabled: { type: 'boolean', title: attachment.enabled, description: attachment.enabledHelp },
          required: { type: 'boolean', title: attachment.required },
        },
      },
    },
  },
};
const hidden = { 'ui:widget': 'hidden' }; // these have their own screen
const ui = { schema: hidden, uiSchema: hidden };

/** @param {{ids: string[]}} props */
export function Settings({ ids }) {
  const kind = ids.length === 1 ? 'bucket' : 'collection';
  const [draft] = useState(() => draftOf(path(...ids)));
  const saving = useSaving(draft, { onSaved: () => kind === 'collection' && load(...ids, true) });
  useEffect(() => {
    draft.load();
    return () => release(draft);
  }, []);
  useKeys({ 'Ctrl s': saving.submit });
  if (draft.failure.value) return <Failure error={draft.failure.value} retry={() => draft.load()} />;
  if (!draft.base.value) return <Loading />;
  return (
    <>
      <div class="page">
        <Form draft={draft} schema={schemas[kind]} ui={can('attachments') ? ui : { ...ui, attachment: hidden }} />
        {!readonly.value && <End ids={ids} kind={kind} draft={draft} />}
      </div>
      <Foot draft={draft} saving={saving} />
      {saving.conflict && <Conflict conflict={saving.conflict} onChoose={saving.choose} onClose={saving.keep} />}
    </>
  );
}

/** Deletes the object with everything in it, which cannot be undone. */
function End({ ids, kind, draft }) {
  const id = ids.at(-1);
  const remove = async () => {
    const { total } = await request('HEAD', list(kind === 'bucket' ? 'collections' : 'records', ...ids)).catch(() => ({
      total: null,
    }));
    const yes = await ask({
      title: text.deleteTitle[kind](id),
      text: text.deleteText[kind](total, publishing(ids[0], ids[1])),
      action: common.remove,
      danger: true,
      typed: id,
    });
    if (!yes) return;
    try {
      await request('DELETE', path(...ids));
      release(draft, true);
      const name = ids.join('/');
      const others = (one) => one !== name && !one.startsWith(`${name}/`);
      pins.value = pins.value.filter(others);
      recent.value = recent.value.filter(others);
      go('#/');
      await loadBuckets();
      say(text.deleted(id));
    } catch (error) {
      say(error.message, { bad: true });
    }
  };
  return (
    <section class="ending">
      <div>
        <h2>{text.delete[kind]}</h2>
        <p class="dim">{text.deleteHelp[kind]}</p>
      </div>
      <Button kind="danger" icon="trash" onClick={remove}>
        {text.delete[kind]}
      </Button>
    </section>
  );
}
