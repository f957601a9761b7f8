// The export is loaded when somebody wants it.
import { lazy } from '../../ui/lazy.jsx';

export const Export = lazy(() => import('../../more.js'), 'Export');
