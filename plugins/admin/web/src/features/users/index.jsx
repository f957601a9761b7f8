// The section Users: accounts, locks, and the user's own sessions and second factor.
import { can } from '../../api/service.js';
import { locks, users as text } from '../../text.js';
import { Head } from '../../ui/head.jsx';
import { href, route } from '../../ui/router.js';
import { Accounts } from './accounts.jsx';
import { Factors } from './factors.jsx';
import { Locks, mayLock } from './locks.jsx';
import { Person } from './person.jsx';
import { Sessions } from './sessions.jsx';

/** Addresses: /users, /users/-/PART and /users/PRINCIPAL. */
export function Users() {
  const [, who, asked] = route.value.path;
  if (who && who !== '-') return <Person key={who} principal={who} />;
  const parts = [
    can('accounts') && { label: text.tabs.accounts, Screen: Accounts },
    { part: 'sessions', label: text.tabs.sessions, Screen: Sessions },
    can('accounts') && { part: 'second-factor', label: text.tabs.factors, Screen: Factors },
    mayLock() && { part: 'locks', label: locks.title, Screen: Locks },
  ].filter(Boolean);
  const { Screen } = parts.find(({ part }) => part === asked) ?? parts[0];
  const tabs = parts.map((one) => ({
    label: one.label,
    href: href(one.part ? ['users', '-', one.part] : ['users']),
    current: one.Screen === Screen,
  }));
  return (
    <main class="content" id="main" tabindex="-1">
      <Head title={text.title} tabs={tabs} />
      <Screen />
    </main>
  );
}
