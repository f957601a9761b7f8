// One record next to the list: its form, JSON, history, access and requests.
import { useEffect, useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import { isObject } from '../../api/json.js';
import { follow } from '../../api/live.js';
import { list, path } from '../../api/paths.js';
import { can, readonly } from '../../api/service.js';
import { withFileOf } from '../../objects/attachment/file.js';
import { Attachment, hasAttachment, needsFile } from '../../objects/attachment/index.jsx';
import { Code } from '../../objects/edit/code.jsx';
import { Conflict } from '../../objects/edit/conflict.jsx';
import { draftOf, newDraft, release } from '../../objects/edit/draft.js';
import { Foot } from '../../objects/edit/foot.jsx';
import { Form } from '../../objects/edit/form.jsx';
import { differences } from '../../objects/edit/merge.js';
import { editable } from '../../objects/edit/save.js';
import { useSaving } from '../../objects/edit/saving.js';
import { refsOf } from '../../objects/list/columns.js';
import { common, record as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Tabs } from '../../ui/head.jsx';
import { Icon } from '../../ui/icon.jsx';
import { useKeys } from '../../ui/keys.jsx';
import { lazy } from '../../ui/lazy.jsx';
import { go, route, withQuery } from '../../ui/router.js';
import { Failure, Loading } from '../../ui/states.jsx';
import { say } from '../../ui/toast.jsx';
import { RecordMenu } from './menu.jsx';

const Access = lazy(() => import('../../more.js'), 'Access');
const History = lazy(() => import('../../more.js'), 'History');
const Api = lazy(() => import('../../more.js'), 'Api');

const followAfter = 400; // ms, so that moving through records with the arrow keys opens no streams

/** Returns the draft of the record, which follows changes while it is shown. */
function useDraft(ids, onGone) {
  const draft = useMemo(
    () => (ids.length < 3 ? newDraft(list('records', ...ids)) : draftOf(path(...ids))),
    [ids.join('/')],
  );
  useLayoutEffect(() => {
    if (ids.length < 3) return () => release(draft);
    const loaded = draft.load();
    let stop = () => {};
    let gone = false;
    const take = ({ event, data }) => {
      if (event === 'reset') draft.load();
      if (event !== 'change' || data.resource_name !== 'record') return;
      if (data.action === 'update' || data.action === 'create') draft.follow(data.data);
      else if (draft.changed.value) draft.gone.value = true;
      else onGone();
    };
    const timer = setTimeout(async () => {
      await loaded;
      if (!gone && draft.revision) stop = follow(draft.path, take, undefined, draft.revision);
    }, followAfter);
    return () => {
      gone = true;
      clearTimeout(timer);
      stop();
      release(draft);
    };
  }, [draft]);
  return draft;
}

/**
 * @param {object} props
 * @param {string[]} props.ids bucket, collection, and the id unless the record is new
 * @param {any} props.meta of the collection
 * @param {any} props.like a schema for new records, for collections without one
 * @param {(answer: any) => void} props.onSaved
 * @param {(id: string) => void} props.onDeleted
 * @param {(by: 1 | -1) => void} props.onStep shows the next record or the previous one
 * @param {() => void} props.onClose
 */
export function Record({ ids, meta, like, onSaved, onDeleted, onStep, onClose }) {
  const draft = useDraft(ids, () => {
    say(text.deletedByOthers);
    onDeleted(ids[2]);
  });
  const schema = isObject(meta.schema) ? meta.schema : null;
  const saving = useSaving(draft, { schema, declared: meta.quinto, needsFile: needsFile(meta), onSaved });
  const isNew = draft.isNew;
  const close = () => {
    if (draft.changed.value)
      say(text.draftKept, { action: { label: common.discard, act: () => release(draft, true) } });
    onClose();
  };
  useKeys({
    'Ctrl s': saving.submit,
    Escape: close,
    ArrowDown: () => onStep(1),
    ArrowUp: () => onStep(-1),
  });
  const names = isNew ? ['form', 'json'] : ['form', 'json', 'history', 'access', 'api'];
  const wanted = route.value.query.get('tab');
  const tab = names.includes(wanted) ? wanted : 'form';
  const tabs = names.map((name) => ({
    label: text.tabs[name],
    href: withQuery({ tab: name === 'form' ? undefined : name }),
    current: tab === name,
  }));
  return (
    <section class="record" aria-label={isNew ? text.new : text.label(ids[2])}>
      <header>
        <h2 class={isNew ? '' : 'mono'}>{isNew ? text.new : ids[2]}</h2>
        {draft.base.value && <RecordMenu ids={ids} draft={draft} onDeleted={onDeleted} />}
        <Button icon="close" kind="quiet" only onClick={close}>
          {common.close}
        </Button>
      </header>
      <Tabs items={tabs} label={text.views} />
      <Changed draft={draft} />
      <Body draft={draft} tab={tab} schema={schema ?? (isNew ? like : null)} meta={meta} ids={ids} onSaved={onSaved} />
      {(tab === 'form' || tab === 'json') && (
        <Foot draft={draft} saving={saving} list={tab === 'json'}>
          {!isNew && (
            <>
              <Button icon="up" kind="quiet" only onClick={() => onStep(-1)}>
                {text.previous}
              </Button>
              <Button icon="sink" kind="quiet" only onClick={() => onStep(1)}>
                {text.next}
              </Button>
            </>
          )}
        </Foot>
      )}
      {saving.conflict && <Conflict conflict={saving.conflict} onChoose={saving.choose} onClose={saving.keep} />}
    </section>
  );
}

/** Tells the user that somebody else has changed or deleted the record. */
function Changed({ draft }) {
  const theirs = draft.theirs.value;
  if (!theirs && !draft.gone.value) return null;
  const fields =
    theirs &&
    differences(editable(draft.path, draft.base.value), editable(draft.path, theirs)).map((one) => one.path.join('.'));
  return (
    <p class="notice" role="status">
      <Icon name="warning" />
      {draft.gone.value ? text.goneNow : text.changedNow(fields)}
    </p>
  );
}

function Body({ draft, tab, schema, meta, ids, onSaved }) {
  const base = draft.base.value;
  const box = useRef();
  useEffect(() => {
    box.current?.scrollTo(0, 0);
  }, [tab, draft]);
  if (draft.failure.value) return <Failure error={draft.failure.value} retry={() => draft.load()} />;
  if (base === undefined) return <Loading />;
  const restore = (data) => {
    draft.edit(can('attachments') ? withFileOf(base, data) : data);
    go(withQuery({ tab: undefined }));
    say(text.restored);
  };
  return (
    <div class={tab === 'json' ? 'body editor' : 'body'} ref={box}>
      {tab === 'form' && <Fields bucket={ids[0]} draft={draft} schema={schema} meta={meta} onSaved={onSaved} />}
      {tab === 'json' && (
        <Code
          label={text.json}
          value={draft.value.value}
          broken={draft.broken.value}
          readonly={readonly.value}
          onChange={(value) => draft.edit(value)}
          onBroken={(typed) => (draft.broken.value = typed)}
        />
      )}
      {tab === 'history' && <History ids={ids} version={base.last_modified} onRestore={restore} />}
      {tab === 'access' && <Access ids={ids} />}
      {tab === 'api' && <Api ids={ids} value={draft.value.value} record={base} />}
    </div>
  );
}

function Fields({ bucket, draft, schema, meta, onSaved }) {
  const attached = hasAttachment(meta, draft.value.value);
  const ui = attached ? { ...meta.uiSchema, attachment: { 'ui:widget': 'hidden' } } : meta.uiSchema;
  return (
    <>
      <Form draft={draft} schema={schema} ui={ui} refs={refsOf(meta, bucket)} />
      {attached && <Attachment draft={draft} required={needsFile(meta)} onSaved={onSaved} />}
    </>
  );
}
