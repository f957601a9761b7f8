import { importing as text } from '../../text.js';
import { Dialog, show } from '../../ui/dialog.jsx';
import { lazy } from '../../ui/lazy.jsx';

const Import = lazy(() => import('../../more.js'), 'Import');

/** Opens the dialog that imports records into a collection. */
export const openImport = (ids, onEnd) =>
  show((close) => (
    <Dialog title={text.title} onClose={close} wide>
      <Import ids={ids} close={close} onEnd={onEnd} />
    </Dialog>
  ));
