// The search that Ctrl K opens.
import { signal } from '@preact/signals';
import { search as text } from '../text.js';
import { Dialog } from '../ui/dialog.jsx';
import { useKeys } from '../ui/keys.jsx';
import { lazy } from '../ui/lazy.jsx';
import { sections } from './sections.js';

const Find = lazy(() => import('../more.js'), 'Find');
const shown = signal(false);

export function Palette() {
  useKeys({ 'Ctrl k': () => (shown.value = true) });
  const close = () => (shown.value = false);
  if (!shown.value) return null;
  return (
    <Dialog title={text.title} onClose={close}>
      <Find sections={sections} onOpen={close} />
    </Dialog>
  );
}
