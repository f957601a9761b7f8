// The search that Ctrl K opens.
import { signal } from '@preact/signals';
import { useKeys } from '../ui/keys.jsx';
import { search as text } from '../text.js';
import { Dialog } from '../ui/dialog.jsx';
import { lazy } from '../ui/lazy.jsx';

const Find = lazy(() => import('../more.js'), 'Find');
const shown = signal(false);

export function Palette() {
  useKeys({ 'Ctrl k': () => (shown.value = true) });
  const close = () => (shown.value = false);
  if (!shown.value) return null;
  return (
    <Dialog title={text.title} onClose={close}>
      <Find onOpen={close} />
    </Dialog>
  );
}
