// The bar above the list: filter, number of records, live state, and actions.
import { useState } from 'preact/hooks';
import { curl } from '../../api/curl.js';
import { readonly } from '../../api/service.js';
import { SearchBox } from '../../features/indexes/searchbox.jsx';
import { FilterBar } from '../../objects/list/filterbar.jsx';
import { count, importing, records as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { copy } from '../../ui/copy.jsx';
import { Menu } from '../../ui/menu.jsx';
import { ColumnsMenu } from './columnsmenu.jsx';
import { goToDate } from './godate.jsx';
import { openImport } from './importing.jsx';
import { Export } from './lazyexport.js';
import { Views } from './views.jsx';

export function Toolbar({ ids, meta, fields, list, filter, sort, onNew }) {
  const [exporting, setExporting] = useState(false);
  const rows = list.sample();
  const fresh = list.fresh.value.length;
  const state = list.state.value;
  return (
    <div class="toolbar">
      <SearchBox meta={meta} filter={filter} />
      <FilterBar query={filter} meta={meta} rows={rows} />
      <Views ids={ids} meta={meta} filter={filter} sort={sort} />
      <span class="fill" />
      <span class="total dim" role="status">
        <span class={`dot ${state}`} title={text.states[state]}>
          <span class="unseen">{text.states[state]}</span>
        </span>
        {list.total.value === null ? '' : text.total(list.total.value)}
      </span>
      <ColumnsMenu ids={ids} meta={meta} fields={fields} rows={rows} sort={sort} />
      <Menu
        icon="more"
        kind="quiet small"
        only
        label={text.menu}
        items={[
          { label: text.export, icon: 'download', act: () => setExporting(true) },
          !readonly.value && { label: importing.open, icon: 'share', act: () => openImport(ids, () => list.reset()) },
          { label: `${text.goToDate}…`, icon: 'history', act: () => goToDate(filter) },
          null,
          { label: text.copyCurl, icon: 'code', act: () => copy(curl('GET', list.url.replace(/\?$/, ''))) },
          { label: text.copyLink, icon: 'link', act: () => copy(location.href) },
        ]}
      />
      {!readonly.value && (
        <Button icon="plus" kind="main small" onClick={onNew}>
          {text.new}
        </Button>
      )}
      {fresh > 0 && (
        <button type="button" class="fresh" onClick={() => list.showFresh()}>
          {text.fresh(count(fresh))}
        </button>
      )}
      {exporting && <Export ids={ids} filter={filter} fields={fields} onClose={() => setExporting(false)} />}
    </div>
  );
}
