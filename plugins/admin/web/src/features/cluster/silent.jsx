import { cluster as text } from '../../text.js';
import { Icon } from '../../ui/icon.jsx';

/** Names the nodes that have not sent their settings or their log. */
export function Silent({ nodes }) {
  return nodes
    .filter(({ error }) => error)
    .map(({ name, error }) => (
      <p key={name} class="notice" role="status" title={error}>
        <Icon name="warning" />
        {text.nothingFrom(name)}
      </p>
    ));
}
