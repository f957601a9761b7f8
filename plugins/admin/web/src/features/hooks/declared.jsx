// The webhooks that the metadata of a bucket or a collection declares. People who can write the object
// see and change them. The secret can be written, but never read.
import { useState } from 'preact/hooks';
import { get, ifMatch, request } from '../../api/client.js';
import { own, same } from '../../api/json.js';
import { path } from '../../api/paths.js';
import { readonly } from '../../api/service.js';
import { common, declared as text, hooks as words } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Line } from '../../ui/copy.jsx';
import { ask, Dialog } from '../../ui/dialog.jsx';
import { useRepeated } from '../../ui/repeated.js';
import { go, href, route, withQuery } from '../../ui/router.js';
import { Empty, Failure, Loading } from '../../ui/states.jsx';
import { say } from '../../ui/toast.jsx';
import { Condition } from './about.jsx';
import { Form } from './form.jsx';
import { Letters } from './deadletters.jsx';
import { Failing } from './one.jsx';
import { hooks } from './state.js';

const webhooksOf = (data) => data.quinto?.webhooks ?? {};

/** Brings the state of a declared webhook into the form that the other screens use. */
const hookOf = (state) => ({
  ...state,
  name: state.listener,
  partitions: state.waiting,
  worst: state.errors,
  lagged: state.lost,
  dead_letters: state.dead,
});

/**
 * Writes one webhook of an object, or deletes it with null.
 * @param {string[]} ids
 * @param {string} name
 * @param {object | undefined} before as the user has seen it; somebody else may have changed it since
 * @param {object | null} webhook
 */
async function write(ids, name, before, webhook) {
  const { json } = await get(path(...ids));
  if (!same(own(webhooksOf(json.data), name) ?? null, before ?? null)) throw new Error(text.changedBefore);
  const headers = { 'Content-Type': 'application/merge-patch+json', ...ifMatch(json.data.last_modified) };
  const body = { data: { quinto: { webhooks: { [name]: webhook } } } };
  await request('PATCH', path(...ids), { headers, body });
}

/** @param {{ids: string[]}} props a bucket, or a bucket and a collection */
export function Webhooks({ ids }) {
  const [found, setFound] = useState(null);
  const [failure, setFailure] = useState(null);
  const [secret, setSecret] = useState(null);
  const load = async () => {
    try {
      const [object, states] = await Promise.all([get(path(...ids)), get(`${path(...ids)}/webhooks`)]);
      setFound({ webhooks: webhooksOf(object.json.data), states: states.json.data });
      setFailure(null);
    } catch (error) {
      setFailure(error);
    }
  };
  useRepeated(load, [ids.join('/')]);
  const { query } = route.value;
  const close = () => go(withQuery({ add: '', edit: '' }), { replace: true });
  if (failure && !found) return <Failure error={failure} retry={load} />;
  if (!found) return <Loading />;

  const names = Object.keys(found.webhooks);
  const open = query.has('add') ? '' : query.get('edit');
  const save = async (name, webhook) => {
    await write(ids, name, own(found.webhooks, name), webhook);
    await load();
    close();
    if (webhook.secret) setSecret(webhook.secret);
    else say(text.saved(name));
  };
  const remove = async (name) => {
    const question = { title: text.deleteTitle(name), text: text.deleteText, action: common.remove, danger: true };
    if (!(await ask(question))) return;
    try {
      await write(ids, name, found.webhooks[name], null);
      await load();
      say(text.deleted(name));
    } catch (error) {
      say(error.message, { bad: true });
    }
  };
  const add = !readonly.value && (
    <Button icon="plus" kind="main" href={withQuery({ add: 'yes' })}>
      {text.add}
    </Button>
  );
  return (
    <div class="page hooks">
      {names.length === 0 && (
        <Empty icon="hooks" title={text.none}>
          <p>{text.noneText}</p>
          {add}
        </Empty>
      )}
      {names.length > 0 && (
        <header class="row">
          <p class="dim">{text.about}</p>
          {add}
        </header>
      )}
      {names.map((name) => (
        <Webhook
          key={name}
          name={name}
          url={found.webhooks[name].url}
          state={found.states.find((state) => state.name === name)}
          onDelete={() => remove(name)}
        />
      ))}
      {open !== null && (
        <Form
          key={open}
          name={open}
          kind={ids.length === 1 ? 'bucket' : 'collection'}
          webhook={found.webhooks[open]}
          taken={names}
          onSave={save}
          onClose={close}
        />
      )}
      {secret && <Secret onClose={() => setSecret(null)}>{secret}</Secret>}
    </div>
  );
}

function Webhook({ name, url, state, onDelete }) {
  const hook = state && hookOf(state);
  const controlled = hook && hooks.value?.operator;
  return (
    <section class="webhook" aria-label={name}>
      <header class="row">
        <h2>{name}</h2>
        {controlled && (
          <Button kind="small" href={href(['hooks', hook.name])}>
            {text.control}
          </Button>
        )}
        {!readonly.value && (
          <>
            <Button kind="small" icon="pencil" href={withQuery({ edit: name })}>
              {text.edit}
            </Button>
            <Button kind="small danger" icon="trash" onClick={onDelete}>
              {common.remove}
            </Button>
          </>
        )}
      </header>
      <p class="dim">{words.sentTo(url)}</p>
      {hook ? <Condition hook={hook} /> : <p class="warn">{text.silent}</p>}
      {hook && <Failing partitions={hook.worst} />}
      {hook && <Letters name={hook.name} letters={hook.dead_letters ? state.dead_letters : []} />}
    </section>
  );
}

/** Shows a new secret, once. */
function Secret({ children, onClose }) {
  return (
    <Dialog title={text.secretTitle} onClose={onClose}>
      <p>{text.secretText}</p>
      <Line label={text.secret}>{children}</Line>
      <footer>
        <Button kind="main" onClick={onClose}>
          {text.done}
        </Button>
      </footer>
    </Dialog>
  );
}
