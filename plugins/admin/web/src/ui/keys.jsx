// Keys for the whole page. A screen adds its own while it is shown.
import { signal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { keys as text } from '../text.js';
import { Dialog } from './dialog.jsx';

const shown = signal(false);

/** Opens the list of keys. */
export const showKeys = () => (shown.value = true);

const name = (event) => (event.ctrlKey || event.metaKey ? 'Ctrl ' : '') + event.key;

// While the user types, single letters are text.
const writes = (event) =>
  event.target.closest?.('input:not([type=checkbox], [type=radio]), textarea, select, [contenteditable], [popover]') ||
  event.target.shadowRoot;

// While a menu or a dialog is open, it gets all keys.
const covered = () => document.querySelector('dialog[open], [popover=auto]:popover-open');

/**
 * Binds keys to actions while the component is shown.
 * @param {Record<string, (event: KeyboardEvent) => void>} actions such as {n: create, 'Ctrl s': save}
 */
export function useKeys(actions) {
  const now = useRef();
  now.current = actions;
  useEffect(() => {
    const press = (event) => {
      const act = now.current[name(event)];
      if (!act || event.defaultPrevented || event.altKey || covered()) return;
      if (!event.ctrlKey && !event.metaKey && event.key !== 'Escape' && writes(event)) return;
      event.preventDefault();
      act(event);
    };
    addEventListener('keydown', press);
    return () => removeEventListener('keydown', press);
  }, []);
}

/** The list of keys, which "?" opens. */
export function Keys() {
  useKeys({ '?': showKeys });
  if (!shown.value) return null;
  return (
    <Dialog title={text.title} onClose={() => (shown.value = false)}>
      <dl class="keys">
        {text.rows.map(([key, what]) => (
          <div key={key}>
            <dt>
              <kbd>{key}</kbd>
            </dt>
            <dd>{what}</dd>
          </div>
        ))}
      </dl>
    </Dialog>
  );
}

// While an input method composes a word, as in Japanese, Enter, Escape and the arrows belong to it.
addEventListener('keydown', (event) => event.isComposing && event.stopImmediatePropagation(), { capture: true });
