// The accounts that the user can see: all of them, or only the own one.
import { useEffect, useState } from 'preact/hooks';
import { get } from '../../api/client.js';
import { readonly } from '../../api/service.js';
import { users as text } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { go, href, route, withQuery } from '../../ui/router.js';
import { Empty, Failure, Loading } from '../../ui/states.jsx';
import { Table } from '../../ui/table.jsx';
import { Ago } from '../../ui/time.jsx';
import { NewAccount } from './password.jsx';

const page = 100;
const ahead = 50; // rows to load before the user scrolls to them
const pause = 250; // ms after the last key, before the server is asked

// Never the hashes of passwords, which the server can send too.
const fields = '_fields=id,last_modified';

const personOf = ({ id }) => href(['users', `account:${id}`]);

/** Reads accounts page by page. */
function useAccounts(search) {
  const [state, setState] = useState({ rows: null, next: null, failure: null });
  const [loading, setLoading] = useState(false);
  const first = `/accounts?${fields}&_sort=id&_limit=${page}${search && `&like_id=${encodeURIComponent(JSON.stringify(search))}`}`;
  const load = async (path, rows) => {
    setLoading(true);
    try {
      const { json, next } = await get(path);
      setState({ rows: [...rows, ...json.data], next, failure: null });
    } catch (failure) {
      setState({ rows, next: null, failure });
    }
    setLoading(false);
  };
  useEffect(() => {
    const timer = setTimeout(() => load(first, []), state.rows ? pause : 0);
    return () => clearTimeout(timer);
  }, [first]);
  const more = (last) => state.next && !loading && last + ahead > state.rows.length && load(state.next, state.rows);
  return { ...state, more, reload: () => load(first, []) };
}

export function Accounts() {
  const search = route.value.query.get('q') ?? '';
  const list = useAccounts(search);
  const [making, setMaking] = useState(false);
  const columns = [
    { key: 'id', title: text.name, width: 280, cell: ({ id }) => <bdi>{id}</bdi> },
    { key: 'changed', title: text.changed, width: 140, cell: (one) => <Ago ms={one.last_modified} /> },
  ];
  return (
    <>
      <div class="toolbar">
        <input
          class="input search"
          type="search"
          aria-label={text.find}
          placeholder={text.find}
          value={search}
          onInput={(event) => go(withQuery({ q: event.target.value }), { replace: true })}
        />
        <span class="fill" />
        {!readonly.value && (
          <Button icon="plus" kind="main small" onClick={() => setMaking(true)}>
            {text.new}
          </Button>
        )}
      </div>
      {list.failure ? (
        <Failure error={list.failure} retry={list.reload} />
      ) : (
        <Table
          label={text.label}
          columns={columns}
          count={list.rows?.length ?? 0}
          row={(i) => list.rows[i]}
          href={personOf}
          onOpen={(one) => go(personOf(one))}
          onSee={(_, last) => list.more(last)}
        >
          {!list.rows && <Loading />}
          {list.rows?.length === 0 && <Empty icon="users" title={text.none} />}
        </Table>
      )}
      {making && <NewAccount onClose={() => setMaking(false)} onMade={list.reload} />}
    </>
  );
}
