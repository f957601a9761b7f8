import { download, formats } from '../../objects/formats/formats.js';
import { bulk as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';

const listed = 50; // the file has all of them

/**
 * Lists the records that were not written, and why.
 * @param {{items: {id?: string, line?: string, reason: string}[]}} props
 */
export function Reasons({ items }) {
  const save = () => {
    const { type, write } = formats.csv;
    download('skipped.csv', type, write(items));
  };
  return (
    <>
      <ul class="reasons">
        {items.slice(0, listed).map(({ id, line, reason }) => (
          <li key={line ?? id}>
            {line && <b>{line}</b>} {id && <code>{id}</code>} <span class="dim">{reason}</span>
          </li>
        ))}
        {items.length > listed && <li>{text.more(items.length - listed)}</li>}
      </ul>
      <div>
        <Button kind="quiet small" icon="download" onClick={save}>
          {text.save}
        </Button>
      </div>
    </>
  );
}
