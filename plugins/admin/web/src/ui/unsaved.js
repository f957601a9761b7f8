// Asks users before they leave changes behind that are not saved.
import { left } from '../api/session.js';

const checks = new Set();

/** Adds a function that tells whether there are unsaved changes. */
export const watchUnsaved = (check) => checks.add(check);

export const anyUnsaved = () => [...checks].some((check) => check());

addEventListener('beforeunload', (event) => {
  if (!left() && anyUnsaved()) event.preventDefault();
});
