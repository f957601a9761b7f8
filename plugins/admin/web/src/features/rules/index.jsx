// The rules and constraints of a collection.
import { useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { isObject, same } from '../../api/json.js';
import { list } from '../../api/paths.js';
import { readonly } from '../../api/service.js';
import { change, shown } from '../../objects/collection.js';
import { Code } from '../../objects/edit/code.jsx';
import { rules as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { useRepeated } from '../../ui/repeated.js';
import { href } from '../../ui/router.js';
import { Failure, Loading } from '../../ui/states.jsx';
import { watchUnsaved } from '../../ui/unsaved.js';
import { templates } from './templates.js';
import { Trial } from './trial.jsx';

const keys = ['rules', 'unique', 'refs', 'expires', 'defaults'];
const listed = 20; // violations of one constraint

/** Returns the declarations of a collection that belong on this tab, or the others. */
const declared = (data, ours = true) =>
  Object.fromEntries(Object.entries(data.quinto ?? {}).filter(([key]) => keys.includes(key) === ours));

/** What is typed and not saved, by collection. It stays while the user looks at other tabs. */
const drafts = new Map();
watchUnsaved(() => drafts.size > 0);

/** @param {{ids: string[]}} props bucket and collection */
export function Rules({ ids }) {
  const { key, data, failure } = shown.value ?? {};
  if (key !== ids.join('/') || !data) return failure ? <Failure error={failure} /> : <Loading />;
  return <Editor key={key} name={key} ids={ids} data={data} />;
}

function Editor({ name, ids, data }) {
  const [{ error }, show] = useState({});
  const { base = declared(data), value = base, broken = null } = drafts.get(name) ?? {};
  const edit = (next, typed = null) => {
    if (typed === null && same(next, base)) drafts.delete(name);
    else drafts.set(name, { base, value: next, broken: typed });
    show({});
  };
  const withDraft = (stored) => {
    if (broken !== null || !isObject(value)) throw new Error(text.broken);
    if (Object.keys(value).some((key) => !keys.includes(key))) throw new Error(text.unknown(keys));
    if (!same(declared(stored), base)) throw new Error(text.outdated);
    return { ...stored, quinto: { ...declared(stored, false), ...value } };
  };
  const save = () =>
    change(ids, withDraft, text.saved).then(
      () => edit(base),
      ({ message }) => show({ error: message }),
    );
  return (
    <div class="page rules">
      <section>
        <p class="dim">
          {text.about} {text.writers}
        </p>
        {!readonly.value && <Templates onChoose={(rules) => edit({ ...value, rules })} />}
        <Code
          label={text.title}
          value={value}
          broken={broken}
          readonly={readonly.value}
          onChange={(next) => edit(next)}
          onBroken={(typed) => edit(value, typed)}
        />
        <p class="dim">{text.help}</p>
        <div class="row">
          <Button kind="main" disabled={!drafts.has(name)} onClick={save}>
            {text.save}
          </Button>
          <p class="bad" role="alert">
            {error}
          </p>
        </div>
      </section>
      {(data.quinto?.unique || data.quinto?.refs) && <Constraints ids={ids} data={data} />}
      {!readonly.value && <Trial ids={ids} declarations={() => withDraft(data).quinto} />}
    </div>
  );
}

function Templates({ onChoose }) {
  return (
    <div class="row">
      {text.template}
      {Object.entries(templates).map(([name, rules]) => (
        <Button key={name} kind="small" onClick={() => onChoose(rules)}>
          {text.templates[name]}
        </Button>
      ))}
    </div>
  );
}

/** The unique fields and references, with the records that violate them. Only writers see them. */
function Constraints({ ids, data }) {
  const [all, setAll] = useState([]);
  const load = () =>
    get(list('constraints', ...ids)).then(
      ({ json }) => setAll(json.data),
      () => setAll([]),
    );
  useRepeated(load, [data]);
  const link = (id) => <a href={href(['data', ...ids, id])}>{id}</a>;
  return all.map(({ id, state, violations, next }) => (
    <section key={id} aria-label={id}>
      <p>
        <code>{id}</code> {text[state]}
      </p>
      {violations.slice(0, listed).map((one) => (
        <p key={one.record} class="warn">
          {link(one.record)} {one.with ? text.clash : text.dangling} {one.with && link(one.with)}
        </p>
      ))}
      {(next || violations.length > listed) && <p class="dim">{text.more}</p>}
    </section>
  ));
}
