// The section Reviews: what waits for the user, and the changes that an approval would publish.
import { useEffect, useState } from 'preact/hooks';
import { ifMatch, request } from '../../api/client.js';
import { path } from '../../api/paths.js';
import { readonly } from '../../api/service.js';
import { nameOf } from '../../api/session.js';
import { Differences } from '../../objects/edit/differences.jsx';
import { reviews as text, sections } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { ask } from '../../ui/dialog.jsx';
import { Field } from '../../ui/field.jsx';
import { Head } from '../../ui/head.jsx';
import { useRepeated } from '../../ui/repeated.js';
import { href, route } from '../../ui/router.js';
import { Failure, Loading } from '../../ui/states.jsx';
import { say } from '../../ui/toast.jsx';
import { review, sources } from './sources.js';

const pageSize = 200; // changes

export function Reviews() {
  const ids = route.value.path.slice(1, 3);
  const name = ids[1] && ids.join('/');
  return (
    <main class="content" id="main" tabindex="-1">
      <Head title={name || sections.reviews} up={name && { href: '#/reviews', label: sections.reviews }} />
      {name ? <Review key={name} ids={ids} /> : <Sources />}
    </main>
  );
}

const isOpen = ({ meta, changes }) => meta.status !== 'signed' || changes?.length > 0;

const status = (one) =>
  one.waits ? text.waits(nameOf(one.meta.last_review_request_by ?? '')) : isOpen(one) ? text.draft : text.signed;

function Sources() {
  const [all, setAll] = useState(null);
  const [failure, setFailure] = useState(null);
  const load = () => sources().then(setAll, setFailure);
  useRepeated(load);
  if (!all) return failure ? <Failure error={failure} retry={load} /> : <Loading />;
  const groups = Map.groupBy(all, (one) => (one.waits && one.approves ? text.mine : text.others));
  return (
    <div class="page reviews">
      {[text.mine, text.others].map((title) => (
        <section key={title} aria-label={title}>
          <h2>{title}</h2>
          {groups.get(title)?.map((one) => (
            <p key={one.ids.join('/')}>
              <a href={href(['reviews', ...one.ids])}>{one.ids.join('/')}</a> <span class="dim">{status(one)}</span>
            </p>
          )) ?? <p class="dim">{text.none}</p>}
        </section>
      ))}
    </div>
  );
}

function Review({ ids }) {
  const [one, setOne] = useState(null);
  const [failure, setFailure] = useState(null);
  const [comment, setComment] = useState('');
  const [shown, setShown] = useState(pageSize);
  const load = () => void review(ids).then(setOne, setFailure);
  useEffect(load, []);
  if (!one) return failure ? <Failure error={failure} retry={load} /> : <Loading />;
  const { meta, changes } = one;
  const open = isOpen(one);
  const [field, who] = text.comments[+one.waits];

  async function send(status) {
    const [action, question] = text.steps[status];
    if (question && !(await ask({ title: action, action, text: question(changes.length) }))) return;
    const data = { status, last_reviewer_comment: comment };
    if (status === 'to-review') Object.assign(data, { last_editor_comment: comment, last_reviewer_comment: '' });
    setOne(null);
    try {
      await request('PATCH', path(...ids), { body: { data }, headers: ifMatch(meta.last_modified) });
      setComment('');
    } catch (error) {
      say(error.status === 412 ? text.changed : error.message, { bad: true });
    }
    load();
  }
  const step = (status, kind) => (
    <Button kind={kind} onClick={() => send(status)}>
      {text.steps[status][0]}
    </Button>
  );
  return (
    <div class="page reviews">
      <p role="status">
        {status(one)} <a href={href(['data', ...ids])}>{text.edit}</a>
      </p>
      {open && meta[field] && <p>{`${who}: ${meta[field]}`}</p>}
      {!readonly.value && one.writes && (open || one.asks) && (
        <section>
          <Field label={text.comment}>
            {(props) => <input {...props} value={comment} onInput={(event) => setComment(event.target.value)} />}
          </Field>
          <div class="row">
            {one.asks && step('to-review', 'main')}
            {one.approves && step('to-sign', 'main')}
            {one.waits && step('work-in-progress')}
            {open && step('to-rollback', 'danger')}
          </div>
        </section>
      )}
      <h2>{text.changes(changes.length)}</h2>
      {changes.slice(0, shown).map(({ id, from, to }) => (
        <section key={id} aria-label={id}>
          <h3>{text.record(id, from, to)}</h3>
          {to?.attachment && <a href={href(['data', ...ids, id])}>{text.file}</a>}
          <Differences from={from ? { id, ...from } : {}} to={to ? { id, ...to } : {}} most={Infinity} exact />
        </section>
      ))}
      {changes.length > shown && <Button onClick={() => setShown(shown * 2)}>{text.more}</Button>}
    </div>
  );
}
