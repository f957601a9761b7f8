// The check before an import: nothing is written before the user has seen what will happen.
import { useEffect, useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { list, path } from '../../api/paths.js';
import { can } from '../../api/service.js';
import { recordsOf } from '../../objects/formats/match.js';
import { importing as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Check } from '../../ui/field.jsx';
import { readIds } from '../bulk/read.js';
import { Reasons } from '../bulk/reasons.jsx';
import { start } from '../bulk/running.jsx';
import { named, planner, validId } from './plan.js';

const atOnce = 500; // records to check before the page can react again
const sampled = 100; // stored records that show the fields
const listed = 20; // lines that a warning names

/** Returns the check of a record against a schema. */
async function checkOf(schema) {
  if (!schema) return () => ({});
  return (await import('../../objects/edit/check.js')).lenient(schema);
}

/** Compares the records with the stored ones. */
async function compare({ ids, schema, own, source, choices, way, anyway }, signal) {
  const { json } = await get(`${list('records', ...ids)}?_limit=${sampled}`);
  const lines = recordsOf(source, { ...choices, schema, newest: json.data, stamped: own && can('schema') });
  const made = named(lines.filter(({ problem }) => !problem));
  const wanted = new Set(made.map(({ id }) => id).filter(validId));
  const stored = new Map();
  for await (const records of readIds(ids, wanted, signal)) for (const record of records) stored.set(record.id, record);
  const { plan, add } = planner(stored, {
    way,
    check: await checkOf(!anyway && schema),
    path: (id) => path(...ids, id),
  });
  for (let i = 0; i < made.length; i += atOnce) {
    made.slice(i, i + atOnce).forEach(add);
    await new Promise((resolve) => setTimeout(resolve));
    signal.throwIfAborted();
  }
  const broken = lines.flatMap(({ line, problem }) => (problem ? { line, message: problem } : []));
  plan.refused = [...plan.refused, ...broken].sort((a, b) => a.line - b.line);
  return plan;
}

/**
 * @param {object} props
 * @param {string[]} props.ids bucket and collection
 * @param {any} props.schema
 * @param {boolean} props.own the schema is that of the collection, not of its bucket
 * @param {import('../../objects/formats/read.js').Source} props.source
 * @param {{fields: string[], decimal?: string}} props.choices
 * @param {string} props.way what to do with records that exist
 * @param {() => void} props.back
 * @param {() => void} props.close
 * @param {() => void} props.onEnd
 */
export function Checked({ back, close, onEnd, ...question }) {
  const [plan, setPlan] = useState(null);
  const [failure, setFailure] = useState(null);
  const [anyway, setAnyway] = useState(false); // a server that does not validate takes all
  useEffect(() => {
    setPlan(null);
    const stop = new AbortController();
    compare({ ...question, anyway }, stop.signal).then(setPlan, (error) => stop.signal.aborted || setFailure(error));
    return () => stop.abort();
  }, [anyway]);
  // Excel can leave out empty cells, but a file can also be cut off.
  const { lines, columns } = question.source;
  const short = lines.flatMap(({ line, cells }) => (cells && columns.slice(cells.length).join('').trim() ? line : []));
  const run = () => {
    close();
    start(plan.writes, 'import', { onEnd });
  };
  return (
    <>
      {failure && (
        <p class="bad" role="alert">
          {failure.message}
        </p>
      )}
      <div role="status">
        {!plan && !failure && <p>{text.checking}</p>}
        {plan && (
          <>
            {(plan.fresh > 0 || !plan.same) && <p>{text.fresh(plan.fresh)}</p>}
            {plan.different > 0 && <p>{text.different[question.way](plan.different)}</p>}
            {plan.same > 0 && <p>{text.same(plan.same)}</p>}
            {plan.stale.length > 0 && <p class="bad">{text.stale(plan.stale.length, plan.stale.slice(0, listed))}</p>}
            {short.length > 0 && <p class="bad">{text.short(short.length, short.slice(0, listed))}</p>}
            {plan.refused.length > 0 && <p class="bad">{text.refused(plan.refused.length)}</p>}
          </>
        )}
      </div>
      {plan?.refused.length > 0 && (
        <Reasons
          items={plan.refused.map(({ line, id, message }) => ({ line: text.line(line), id, reason: message }))}
        />
      )}
      {question.schema && !can('schema') && (anyway || plan?.refused.length > 0) && (
        <Check label={text.anyway} checked={anyway} onChange={() => setAnyway(!anyway)} />
      )}
      <footer>
        <Button onClick={back}>{text.back}</Button>
        <Button kind="main" disabled={!plan?.writes.length} onClick={run}>
          {text.run(plan?.writes.length ?? 0)}
        </Button>
      </footer>
    </>
  );
}
