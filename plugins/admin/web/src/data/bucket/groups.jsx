// The groups of a bucket. The address names the one that is open.
import { useEffect, useState } from 'preact/hooks';
import { list as listPath, groupPath } from '../../api/paths.js';
import { readonly } from '../../api/service.js';
import { Access } from '../../features/access/index.jsx';
import { Conflict } from '../../objects/edit/conflict.jsx';
import { draftOf, release } from '../../objects/edit/draft.js';
import { Form } from '../../objects/edit/form.jsx';
import { remove } from '../../objects/edit/save.js';
import { useSaving } from '../../objects/edit/saving.js';
import { nameOfPrincipal, principalOf } from '../../objects/principals.js';
import { common, groups as groupText } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Dialog } from '../../ui/dialog.jsx';
import { Tabs } from '../../ui/head.jsx';
import { go, route, withQuery } from '../../ui/router.js';
import { Empty, Failure, Loading } from '../../ui/states.jsx';
import { Table } from '../../ui/table.jsx';
import { say } from '../../ui/toast.jsx';
import { useObjects } from './useobjects.js';

export function Groups({ bucket, onNew }) {
  const list = useObjects(listPath('groups', bucket), { sort: 'id' });
  const open = route.value.query.get('group');
  const show = (group) => go(withQuery({ group, tab: undefined }));
  if (list.failure.value && !list.count) return <Failure error={list.failure.value} retry={() => list.reset()} />;
  const columns = [
    { key: 'id', title: groupText.group, width: 200, cell: ({ id }) => id },
    {
      key: 'members',
      title: groupText.members,
      width: 460,
      cell: ({ members = [] }) => members.map(nameOfPrincipal).join(', '),
    },
  ];
  return (
    <>
      <div class="toolbar">
        <span class="dim">{groupText.about}</span>
        <span class="fill" />
        {!readonly.value && (
          <Button icon="plus" kind="main small" onClick={onNew}>
            {groupText.new}
          </Button>
        )}
      </div>
      <Table
        label={groupText.label(bucket)}
        columns={columns}
        count={list.count}
        row={(i) => list.row(i)}
        onOpen={({ id }) => show(id)}
        onSee={(a, b) => list.see(a, b)}
      >
        {!list.whole && !list.count && <Loading />}
        {list.whole && !list.count && (
          <Empty icon="users" title={groupText.none}>
            {!readonly.value && (
              <Button kind="main" icon="plus" onClick={onNew}>
                {groupText.new}
              </Button>
            )}
          </Empty>
        )}
      </Table>
      {open && <Group key={open} bucket={bucket} id={open} list={list} onClose={() => show(undefined)} />}
    </>
  );
}

const schema = {
  type: 'object',
  additionalProperties: false,
  properties: {
    members: { type: 'array', title: groupText.members, description: groupText.help, items: { type: 'string' } },
  },
};

function Group({ bucket, id, list, onClose }) {
  const path = groupPath(bucket, id);
  const [draft] = useState(() => draftOf(path));
  useEffect(() => {
    draft.load();
  }, []);
  const done = () => {
    release(draft, true);
    onClose();
  };
  const saved = ({ data }) => {
    list.replace(data, true);
    done();
  };
  const saving = useSaving(draft, { onSaved: saved });
  const submit = (event) => {
    event.preventDefault();
    const { members = [] } = draft.value.value;
    draft.edit({ ...draft.value.value, members: members.map(principalOf) });
    saving.submit();
  };
  const erase = async () => {
    await draft.load(); // others may have changed it
    const undo = await remove(path, { data: draft.base.value, permissions: draft.permissions.value }).catch((error) =>
      say(error.message, { bad: true }),
    );
    if (!undo) return;
    list.remove(id);
    say(groupText.deleted(id), { undo });
    done();
  };
  const tab = route.value.query.get('tab') === 'access' ? 'access' : undefined;
  const tabs = [undefined, 'access'].map((one) => ({
    label: one ? common.tabs.access : groupText.members,
    href: withQuery({ tab: one }),
    current: tab === one,
  }));
  return (
    <Dialog title={id} onClose={done} wide={tab === 'access'}>
      <Tabs items={tabs} label={common.views} />
      {tab ? <Access ids={[bucket]} group={id} /> : <Members {...{ draft, saving, submit, erase }} />}
      {saving.conflict && <Conflict conflict={saving.conflict} onChoose={saving.choose} onClose={saving.keep} />}
    </Dialog>
  );
}

function Members({ draft, saving, submit, erase }) {
  if (draft.failure.value) return <Failure error={draft.failure.value} retry={() => draft.load()} />;
  if (draft.base.value === undefined) return <Loading rows={2} />;
  return (
    <form class="form" onSubmit={submit}>
      <Form draft={draft} schema={schema} />
      {saving.note && (
        <p class="bad" role="alert">
          {saving.note}
        </p>
      )}
      {!readonly.value && (
        <footer>
          <Button kind="danger" icon="trash" onClick={erase}>
            {common.remove}
          </Button>
          <span class="fill" />
          <Button type="submit" kind="main" disabled={!draft.changed.value || saving.busy}>
            {common.save}
          </Button>
        </footer>
      )}
    </form>
  );
}
