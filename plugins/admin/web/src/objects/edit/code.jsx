// Shows a value in the JSON editor, which is loaded when it is first needed.
import { useEffect, useRef, useState } from 'preact/hooks';
import { parse, same, stringify } from '../../api/json.js';
import { common } from '../../text.js';
import { Loading } from '../../ui/states.jsx';

/**
 * @param {object} props
 * @param {string} props.label
 * @param {any} props.value
 * @param {string | null} [props.broken] the text, while it is not valid JSON
 * @param {boolean} [props.readonly]
 * @param {(value: any) => void} props.onChange
 * @param {(text: string) => void} [props.onBroken]
 */
export function Code({ label, value, broken = null, readonly = false, onChange, onBroken = () => {} }) {
  const host = useRef();
  const made = useRef();
  const shown = useRef();
  const [state, setState] = useState('loading');
  const newest = useRef(); // the value can change while the editor is loading
  newest.current = value;
  const change = useRef();
  change.current = (text) => {
    try {
      shown.current = parse(text);
      onChange(shown.current);
    } catch {
      onBroken(text);
    }
  };
  useEffect(() => {
    let gone = false;
    import('./editor.js').then(
      ({ editor }) => {
        if (gone) return;
        shown.current = newest.current;
        const text = broken ?? stringify(newest.current, 2);
        made.current = editor(host.current, { text, label, readonly, onChange: (typed) => change.current(typed) });
        setState('there');
      },
      () => setState('failed'),
    );
    return () => {
      gone = true;
      made.current?.destroy();
    };
  }, [readonly]);
  useEffect(() => {
    if (!made.current || broken !== null || same(shown.current, value)) return;
    shown.current = value;
    made.current.set(stringify(value, 2));
  }, [value]);
  return (
    <div class="code">
      {state === 'loading' && <Loading />}
      {state === 'failed' && <p class="bad">{common.outdated}</p>}
      <div ref={host} class="host" />
    </div>
  );
}
