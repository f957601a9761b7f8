// A request that users can copy in several languages.
import { snippets } from '../../api/snippets.js';
import { apiConsole as text } from '../../text.js';
import { copy, Line } from '../../ui/copy.jsx';
import { Menu } from '../../ui/menu.jsx';

/** @param {{request: import('../../api/snippets.js').Request}} props */
export function CopyAs({ request, ...button }) {
  const items = Object.entries(snippets).map(([label, write]) => ({ label, act: () => copy(write(request)) }));
  return <Menu kind="quiet small" icon="copy" label={text.copyAs} items={items} {...button} />;
}

/** Shows a request as a curl command. @param {import('../../api/snippets.js').Request & {label: string}} request */
export function Request({ label, ...request }) {
  return (
    <section>
      <div class="copied">
        <h3>{label}</h3>
        <CopyAs request={request} aria-label={`${text.copyAs}: ${label}`} />
      </div>
      <Line label={label}>{snippets.curl(request)}</Line>
    </section>
  );
}
