// The frame around the screens: the sections, and the head of each screen.
import { useEffect } from 'preact/hooks';
import { hello } from '../api/service.js';
import { common, frame as text, sections as names } from '../text.js';
import { Icon } from '../ui/icon.jsx';
import { Account } from '../ui/account.jsx';
import { Notices } from './notices.jsx';
import { route } from '../ui/router.js';
import { sectionAt, sections } from './sections.js';

const root = document.documentElement.dataset;

export function Frame() {
  const current = sectionAt(route.value.path[0]);
  return (
    <div class="frame">
      <a class="skip" href="#main" onClick={skip}>
        {common.skip}
      </a>
      <nav class="sections" aria-label={text.sections}>
        <a class="brand" href="#/" title={root.title || hello.value?.project_name}>
          <Logo />
          <span class="unseen">{common.product}</span>
        </a>
        {sections
          .filter((section) => section.shown?.() ?? true)
          .map(({ name, label, icon, alarm }) => (
            <a
              key={name}
              href={name === 'data' ? '#/' : `#/${name}`}
              aria-current={current.name === name ? 'page' : undefined}
              class={alarm?.() ? 'alarm' : undefined}
            >
              <Icon name={icon} />
              <span>{label}</span>
              {alarm?.() && <span class="unseen">{names.alarm}</span>}
            </a>
          ))}
      </nav>
      <div class="screen">
        <Notices />
        <current.Screen key={current.name} />
      </div>
    </div>
  );
}

function skip(event) {
  event.preventDefault();
  document.getElementById('main')?.focus();
}

export function Logo() {
  return (
    <svg class="logo" viewBox="0 0 32 32" aria-hidden="true">
      <rect width="32" height="32" rx="8" />
      {[
        [10, 10],
        [22, 10],
        [16, 16],
        [10, 22],
        [22, 22],
      ].map(([x, y]) => (
        <circle cx={x} cy={y} r="3" />
      ))}
    </svg>
  );
}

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
