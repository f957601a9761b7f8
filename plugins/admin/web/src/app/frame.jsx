// The frame around the screens, with the list of sections.
import { hello } from '../api/service.js';
import { common, frame as text, sections as names } from '../text.js';
import { Icon } from '../ui/icon.jsx';
import { Logo } from '../ui/logo.jsx';
import { route } from '../ui/router.js';
import { Notices } from './notices.jsx';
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
        <current.Screen key={current.name} sections={sections} />
      </div>
    </div>
  );
}

function skip(event) {
  event.preventDefault();
  document.getElementById('main')?.focus();
}
