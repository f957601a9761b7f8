// Shows the records as from a date. The server finds the place without reading the newer ones.
import { useState } from 'preact/hooks';
import { Moment } from '../../objects/list/filterbar.jsx';
import { formatFilters, parseFilters } from '../../objects/list/filters.js';
import { common, records as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Dialog, show } from '../../ui/dialog.jsx';
import { go, withQuery } from '../../ui/router.js';

// The same as _before, but a condition that users can see and change.
const before = { field: 'last_modified', comparison: 'lt_' };

const isBefore = ({ field, comparison }) => field === before.field && comparison === before.comparison;

/** Asks for a date and goes there. @param {string} filter of the list */
export const goToDate = (filter) => show((close) => <GoToDate filter={filter} close={close} />);

function GoToDate({ filter, close }) {
  const others = parseFilters(filter).filter((one) => !isBefore(one));
  const [value, setValue] = useState(parseFilters(filter).find(isBefore)?.value ?? '');
  const submit = (event) => {
    event.preventDefault();
    close();
    go(withQuery({ q: formatFilters([...others, { ...before, value }]), sort: '-last_modified' }));
  };
  return (
    <Dialog title={text.goToDate} onClose={close}>
      <form class="form" onSubmit={submit}>
        <p class="dim">{text.goToDateHelp}</p>
        <Moment value={value} onChange={setValue} />
        <footer>
          <Button onClick={close}>{common.cancel}</Button>
          <Button type="submit" kind="main">
            {common.open}
          </Button>
        </footer>
      </form>
    </Dialog>
  );
}
