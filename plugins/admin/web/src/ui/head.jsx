import { useEffect } from 'preact/hooks';
import { common } from '../text.js';
import { Account } from './account.jsx';
import { Icon } from './icon.jsx';

const root = document.documentElement.dataset;

/**
 * The head of a screen. Its title is the page's only h1.
 * @param {object} props
 * @param {any} props.title
 * @param {{href: string, label: string}} [props.up] the parent screen; on a phone, this is the Back button
 * @param {{href: string, label: string, current: boolean}[]} [props.tabs]
 * @param {any} [props.children] buttons
 */
export function Head({ title, up, tabs, children }) {
  useEffect(() => {
    document.title = [title, up && up.href !== '#/' && up.label, root.title || common.product]
      .filter(Boolean)
      .join(' – ');
  }, [title, up?.label]);
  return (
    <header class="head">
      {up && (
        <a class="button quiet only back" href={up.href} aria-label={common.back} title={common.back}>
          <Icon name="left" />
        </a>
      )}
      <h1>
        {up && (
          <a class="up" href={up.href}>
            {up.label}
          </a>
        )}
        <span>{title}</span>
      </h1>
      {tabs && <Tabs items={tabs} label={common.views} />}
      <div class="actions">{children}</div>
      <Account />
    </header>
  );
}

/** Links to parts of a screen. */
export function Tabs({ items, label }) {
  return (
    <nav class="tabs" aria-label={label}>
      {items.map((tab) => (
        <a key={tab.label} href={tab.href} aria-current={tab.current ? 'page' : undefined}>
          {tab.label}
        </a>
      ))}
    </nav>
  );
}
