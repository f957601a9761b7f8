// The actions for the selected records.
import { useState } from 'preact/hooks';
import { readonly } from '../../api/service.js';
import { bulk, common, selected as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Dialog, show } from '../../ui/dialog.jsx';
import { lazy } from '../../ui/lazy.jsx';
import { say } from '../../ui/toast.jsx';
import { Export } from './lazyexport.js';

const Edit = lazy(() => import('../../more.js'), 'Edit');
const Remove = lazy(() => import('../../more.js'), 'Remove');

const manyRecords = 25; // deleting more needs a confirmation

export function Selected({ ids, meta, like, list, selection, filter, fields }) {
  const [exporting, setExporting] = useState(false);
  const [busy, setBusy] = useState(false);
  const { size, every } = selection;
  const total = list.total.value;
  const source = { ids, selection, filter };
  const onEnd = (kind) => {
    if (kind === 'remove') selection.clear();
    list.refresh();
  };
  const edit = () =>
    show((close) => (
      <Dialog title={bulk.title(size)} onClose={close} wide>
        <Edit source={source} meta={meta} like={like} close={close} onEnd={onEnd} />
      </Dialog>
    ));
  const remove = async () => {
    if (size > manyRecords || every)
      return show((close) => (
        <Dialog title={text.title} onClose={close}>
          <Remove source={source} close={close} onEnd={onEnd} />
        </Dialog>
      ));
    setBusy(true);
    try {
      const { removeNow } = await import('../../more.js');
      await removeNow(source, onEnd);
    } catch (error) {
      say(error.message, { bad: true });
    }
    setBusy(false);
  };
  return (
    <div class="selected-bar" role="region" aria-label={text.label}>
      <span>{text.count(size)}</span>
      {!every && total > size && (
        <button type="button" class="link" onClick={selection.everything}>
          {filter ? bulk.allMatching(total) : bulk.all(total)}
        </button>
      )}
      {!readonly.value && (
        <Button kind="small" icon="pencil" onClick={edit}>
          {bulk.edit}
        </Button>
      )}
      <Button kind="small" icon="download" onClick={() => setExporting(true)}>
        {text.export}
      </Button>
      {!readonly.value && (
        <Button kind="small danger" icon="trash" disabled={busy} onClick={remove}>
          {common.remove}
        </Button>
      )}
      <span class="fill" />
      <Button kind="quiet small" icon="close" only onClick={selection.clear}>
        {text.clear}
      </Button>
      {exporting && (
        <Export ids={ids} filter={filter} fields={fields} selected={selection} onClose={() => setExporting(false)} />
      )}
    </div>
  );
}
