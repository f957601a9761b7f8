// Commands for what is not safe in a browser, ready to copy.
import { commands as text } from '../../text.js';
import { Line } from '../../ui/copy.jsx';

/** Returns a name that no member has: n4 after n3. */
function newName(members) {
  for (let i = members.length + 1; ; i++) if (!members.some(({ name }) => name === `n${i}`)) return `n${i}`;
}

const port = (address, other) => address?.match(/:(\d+)$/)?.[1] ?? other;

function addCommand(members) {
  const { cluster, gossip, http } = members.find((member) => member.gossip);
  const join = members.map((member) => member.gossip).filter(Boolean);
  return [
    `quinto start --ini quinto.ini --data DATA --name ${newName(members)}`,
    `--http :${port(http, 8888)} --cluster HOST:${port(cluster, 7000)} --gossip HOST:${port(gossip, 7001)}`,
    `--join ${join.join(',')}`,
  ].join(' \\\n  ');
}

export function Commands({ members }) {
  const joins = members.some((member) => member.gossip);
  const lost = members.find((member) => !member.feature_level)?.name ?? 'NAME';
  const rows = [
    [text.add, joins ? text.addText : text.addFirst, joins && addCommand(members)],
    [text.compare, text.compareText, 'quinto cluster hash --data DATA'],
    [text.replace, text.replaceText, `quinto cluster replace ${lost} --data DATA`],
    [
      text.rebuild,
      text.rebuildText,
      `quinto cluster rebuild --data DATA --http ${location.origin} --auth NAME:PASSWORD`,
    ],
    [text.recover, text.recoverText, 'quinto cluster recover --data DATA'],
  ];
  return (
    <section aria-labelledby="shell">
      <h2 id="shell">{text.title}</h2>
      <p class="dim">{text.about}</p>
      {rows.map(([title, about, line]) => (
        <details class="command" key={title}>
          <summary>{title}</summary>
          <p>{about}</p>
          {line && <Line label={title}>{line}</Line>}
        </details>
      ))}
    </section>
  );
}
