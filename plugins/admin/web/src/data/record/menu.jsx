import { origin } from '../../api/client.js';
import { stringify } from '../../api/json.js';
import { list } from '../../api/paths.js';
import { readonly } from '../../api/service.js';
import { isFile, withFileOf } from '../../objects/attachment/file.js';
import { mayLose } from '../../objects/attachment/requests.js';
import { mayDelete } from '../../objects/collection.js';
import { newDraft, release } from '../../objects/edit/draft.js';
import { editable, remove } from '../../objects/edit/save.js';
import { record as text } from '../../text.js';
import { copy } from '../../ui/copy.jsx';
import { Menu } from '../../ui/menu.jsx';
import { go, href } from '../../ui/router.js';
import { say } from '../../ui/toast.jsx';

/** The actions for a record. */
export function RecordMenu({ ids, draft, onDeleted }) {
  const [bucket, collection, id] = ids;
  const erase = async () => {
    const data = draft.base.value;
    if (isFile(data.attachment) && !(await mayLose(1))) return;
    if (!(await mayDelete(bucket, collection))) return;
    try {
      const undo = await remove(draft.path, { data, permissions: draft.permissions.value });
      release(draft, true);
      onDeleted(id);
      say(text.deleted(id), { undo });
    } catch (problem) {
      say(problem.status === 412 ? text.changedBefore : problem.message, { bad: true });
    }
  };
  const duplicate = () => {
    const made = newDraft(list('records', bucket, collection));
    made.edit(withFileOf(null, editable(draft.path, draft.base.value)));
    go(href(['data', bucket, collection, '-', 'new']));
  };
  return (
    <Menu
      icon="more"
      kind="quiet"
      only
      label={text.menu}
      items={[
        { label: text.duplicate, icon: 'plus', act: duplicate, disabled: readonly.value },
        null,
        { label: text.copyId, icon: 'copy', act: () => copy(id) },
        { label: text.copyUrl, icon: 'link', act: () => copy(origin + draft.path) },
        { label: text.copyJson, icon: 'code', act: () => copy(stringify(draft.base.value, 2)) },
        null,
        { label: text.delete, icon: 'trash', danger: true, act: erase, disabled: readonly.value },
      ]}
    />
  );
}
