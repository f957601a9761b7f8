// Checks existing records against a new schema, because the server does not.
import { useEffect, useRef, useState } from 'preact/hooks';
import { list, path } from '../../api/paths.js';
import { snapshot } from '../../api/snapshot.js';
import { editable } from '../../objects/edit/save.js';
import { count, schema as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { href } from '../../ui/router.js';

/** How many records are read to check a schema, or to propose one. */
export const most = 10_000;
const listed = 20; // errors to show

/**
 * @typedef {object} Result
 * @property {number} read
 * @property {{id: string, error: [string, string]}[]} wrong the records that do not fit
 * @property {boolean} done
 * @property {string} [problem] why it could not be done
 */

/**
 * The check of the stored records against a schema.
 * @param {string[]} ids bucket and collection
 * @param {any} schema
 * @returns {{result: Result | null, run: () => Promise<Result | null>}} run returns null if the schema changed
 *   meanwhile
 */
export function useComparison(ids, schema) {
  const [result, setResult] = useState(null);
  const stop = useRef(null);
  useEffect(() => {
    setResult(null);
    return () => stop.current?.abort();
  }, [schema]);

  const run = async () => {
    const { signal } = (stop.current = new AbortController());
    const found = { read: 0, wrong: [], done: false };
    try {
      const { checker } = await import('../../objects/edit/check.js');
      const check = checker(schema);
      for await (const { objects } of snapshot(list('records', ...ids), signal)) {
        for (const record of objects) {
          const errors = Object.entries(check(editable(path(...ids, record.id), record)));
          if (errors.length) found.wrong.push({ id: record.id, error: errors[0] });
        }
        found.read += objects.length;
        setResult({ ...found });
        if (found.read >= most) break;
      }
    } catch (error) {
      found.problem = error.message;
    }
    if (signal.aborted) return null;
    const all = { ...found, done: true };
    setResult(all);
    return all;
  };
  return { result, run };
}

/** @param {{ids: string[], schema: any, comparison: ReturnType<typeof useComparison>}} props */
export function Compare({ ids, schema, comparison: { result, run } }) {
  return (
    <>
      <Button kind="small" icon="check" disabled={!schema || (result && !result.done)} onClick={run}>
        {text.compare}
      </Button>
      {result && (
        <div class="compared" role="status">
          <p class={result.problem || result.wrong.length ? 'bad' : 'good'}>
            {result.problem ?? text.compared(result.wrong.length, count(result.read))}
          </p>
          <ul>
            {result.wrong.slice(0, listed).map(({ id, error: [field, message] }) => (
              <li key={id}>
                <a class="mono" href={href(['data', ...ids, id])}>
                  {id}
                </a>{' '}
                <span class="dim">
                  {field}: {message}
                </span>
              </li>
            ))}
          </ul>
        </div>
      )}
    </>
  );
}
