import { curl } from '../../api/curl.js';
import { list } from '../../api/paths.js';
import { readonly } from '../../api/service.js';
import { setFilter } from '../../objects/list/filterbar.jsx';
import { formatFilters, parseFilters } from '../../objects/list/filters.js';
import { importing, records as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { Line } from '../../ui/copy.jsx';
import { Empty } from '../../ui/states.jsx';

/** Shown if a list is empty: how to add records, or how to find more. */
export function NoRecords({ ids, filter, onNew, onImport }) {
  if (filter) {
    const parts = parseFilters(filter);
    return (
      <Empty icon="filter" title={text.noMatch}>
        <Button onClick={() => setFilter(formatFilters(parts.slice(0, -1)))}>{text.lessFilter}</Button>
      </Empty>
    );
  }
  return (
    <Empty title={text.none}>
      {!readonly.value && (
        <div class="row">
          <Button kind="main" icon="plus" onClick={onNew}>
            {text.new}
          </Button>
          <Button onClick={onImport}>{importing.open}</Button>
        </div>
      )}
      <p>{text.orCurl}</p>
      <Line label={text.orCurl}>{curl('POST', list('records', ...ids), { data: { title: 'Hello' } })}</Line>
    </Empty>
  );
}
