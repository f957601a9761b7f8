// The buttons below a form or an editor.
import { readonly } from '../../api/service.js';
import { common, record as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';

/**
 * @param {object} props
 * @param {import('./draft.js').Draft} props.draft
 * @param {ReturnType<typeof import('./saving.js').useSaving>} props.saving
 * @param {boolean} [props.list] shows the errors, for an editor that cannot show them at their fields
 * @param {any} [props.children] shown on the left
 */
export function Foot({ draft, saving, list, children }) {
  const changed = draft.changed.value;
  const { busy, note, warned, submit } = saving;
  const word = warned ? text.saveAnyway : draft.isNew ? common.create : common.save;
  return (
    <footer class="foot">
      {note && (
        <p class="bad" role="alert">
          {note}
        </p>
      )}
      {list && <Errors errors={draft.errors.value} />}
      <div class="row">
        {children}
        <span class="fill" />
        {changed && !draft.isNew && <Button onClick={() => draft.reset()}>{text.discard}</Button>}
        <Button kind="main" disabled={!(changed || draft.isNew) || busy || readonly.value} onClick={submit}>
          {busy ? common.saving : word}
        </Button>
      </div>
    </footer>
  );
}

const most = 5; // errors to show

function Errors({ errors }) {
  return (
    <ul class="bad">
      {Object.entries(errors)
        .slice(0, most)
        .map(([path, message]) => (
          <li key={path}>
            <code>{path}</code> {message}
          </li>
        ))}
    </ul>
  );
}
