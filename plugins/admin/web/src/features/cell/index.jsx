// Edits one field of a record at its cell in the table. It is saved like any other edit.
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { isObject, own } from '../../api/json.js';
import { path as pathOf } from '../../api/paths.js';
import { Conflict } from '../../objects/edit/conflict.jsx';
import { draftOf, release } from '../../objects/edit/draft.js';
import { Foot } from '../../objects/edit/foot.jsx';
import { useFormContext } from '../../objects/edit/form.jsx';
import { putAt } from '../../objects/edit/merge.js';
import { useSaving } from '../../objects/edit/saving.js';
import { FormContext } from '../../objects/form/context.js';
import { Member } from '../../objects/form/member.jsx';
import { memberAt } from '../../objects/form/schema.js';
import { titleOf } from '../../objects/list/columns.js';
import { at } from '../../objects/list/value.jsx';
import { common, record as text } from '../../text.js';
import { place } from '../../ui/popover.jsx';
import { Failure, Loading } from '../../ui/states.jsx';
import { say } from '../../ui/toast.jsx';

/**
 * @param {object} props
 * @param {string[]} props.ids bucket, collection and record
 * @param {string} props.field
 * @param {any} props.meta of the collection
 * @param {any} props.like a schema with the fields of the records, for collections without one
 * @param {HTMLElement} props.cell
 * @param {(answer: any) => void} props.onSaved
 * @param {() => void} props.onClose
 */
export function Cell({ ids, field, meta, like, cell, onSaved, onClose }) {
  const layer = useRef();
  const [draft] = useState(() => draftOf(pathOf(...ids)));
  const schema = isObject(meta.schema) ? meta.schema : undefined;
  const shown = useRef(true);
  const close = () => {
    if (!shown.current) return; // an undo also saves
    shown.current = false;
    onClose();
    cell.closest('table')?.focus({ preventScroll: true });
  };
  const saving = useSaving(draft, { schema, onSaved: (answer) => (onSaved(answer), close()) });
  const context = useFormContext(draft, schema ?? {});
  const there = Boolean(draft.base.value);

  const leave = () => {
    if (draft.changed.value)
      say(text.draftKept, { action: { label: common.discard, act: () => release(draft, true) } });
    close();
  };
  useLayoutEffect(() => {
    layer.current.showPopover();
    draft.load();
    const elsewhere = ({ target }) => target.closest('.cell-editor, dialog, .toasts') || leave();
    addEventListener('pointerdown', elsewhere, true);
    return () => {
      removeEventListener('pointerdown', elsewhere, true);
      release(draft);
    };
  }, []);
  // Before the browser paints: a key that is pressed at once, such as Escape, must not go to the table.
  useLayoutEffect(() => {
    place(cell, layer.current);
    (layer.current.querySelector('input, select, textarea') ?? layer.current).focus();
  }, [there]);

  const press = (event) => {
    event.stopPropagation(); // the keys of the table and of the page
    const saves = event.key === 's' && (event.ctrlKey || event.metaKey);
    if (event.key === 'Escape') {
      draft.reset();
      close();
    } else if (saves || (event.key === 'Enter' && event.target.matches('input, select'))) saving.submit();
    else return;
    event.preventDefault();
  };
  const member = memberAt(schema ?? like, field, draft.value.value);
  return (
    <div
      class="popover padded cell-editor"
      popover="manual"
      ref={layer}
      role="dialog"
      aria-label={text.editField(titleOf(meta, field))}
      tabindex="-1"
      onKeyDown={press}
    >
      {draft.failure.value ? (
        <Failure error={draft.failure.value} />
      ) : there ? (
        <FormContext.Provider value={context}>
          <Member
            name={titleOf(meta, field)}
            path={member.path.join('.')}
            schema={member.schema}
            ui={own(meta.uiSchema, field)}
            value={at(draft.value.value, field)}
            onChange={(value) => draft.edit(putAt(draft.value.value, member.path, value))}
          />
          <Foot draft={draft} saving={saving} list />
        </FormContext.Provider>
      ) : (
        <Loading rows={1} />
      )}
      {saving.conflict && <Conflict conflict={saving.conflict} onChoose={saving.choose} onClose={saving.keep} />}
    </div>
  );
}
