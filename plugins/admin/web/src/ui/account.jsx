// The menu at the top right of each screen: the user, the theme, and signing out.
import { nameOf, session, signOut } from '../api/session.js';
import { frame as text } from '../text.js';
import { ask } from './dialog.jsx';
import { showKeys } from './keys.jsx';
import { Menu } from './menu.jsx';
import { setTheme, theme } from './theme.js';
import { anyUnsaved } from './unsaved.js';

const icons = { system: 'screen', light: 'sun', dark: 'moon' };

async function leave() {
  const question = { title: text.unsaved, text: text.unsavedText, action: text.signOut, danger: true };
  if (!anyUnsaved() || (await ask(question))) signOut();
}

export function Account() {
  const user = nameOf(session.value?.user);
  return (
    <Menu
      kind="quiet"
      icon="user"
      class="button quiet account"
      label={user}
      name={text.account(user)}
      aria-label={text.account(user)}
      title={session.value?.user}
      items={[
        ...Object.entries(text.themes).map(([key, label]) => ({
          label,
          icon: icons[key],
          checked: theme.value === key,
          act: () => setTheme(key),
        })),
        null,
        { label: text.sessions, icon: 'lock', href: '#/users/-/sessions' },
        { label: text.keys, icon: 'keys', key: '?', act: showKeys },
        { label: text.signOut, icon: 'out', act: leave },
      ]}
    />
  );
}
