// What is wrong, with the row of the manual about it.
import manual from '../../../../../../docs/reference/messages.md';
import { cluster as text } from '../../text.js';
import { Icon } from '../../ui/icon.jsx';

/** Returns the row of the manual's table of alarms that is about a message. */
const rowOf = (message) =>
  manual.find(({ messages }) => messages.some((one) => one.split('…').every((part) => message.includes(part.trim()))));

/** @param {{status: any}} props status: the answer of GET /__cluster__ */
export function Alarms({ status }) {
  const alarms = status.members.flatMap(({ name, alarms: all = [] }) =>
    all.map((message) => ({ message: `${name}: ${message}`, row: rowOf(message) })),
  );
  for (const [name, names] of Object.entries(status.settings_differ ?? {}))
    alarms.push({ message: text.settings(name, names), row: { meaning: text.settingsMeaning } });
  for (const message of status.warnings ?? []) alarms.push({ message, row: rowOf(message) });
  if (!alarms.length) return null;
  return (
    <ul class="alarms" aria-label={text.alarms}>
      {alarms.map(({ message, row }) => (
        <li key={message}>
          <Icon name="warning" />
          <div>
            <p>{message}</p>
            {row && (
              <details>
                <summary>{text.meaning}</summary>
                <p>{row.meaning}</p>
                <p>{row.remedy}</p>
              </details>
            )}
          </div>
        </li>
      ))}
    </ul>
  );
}
