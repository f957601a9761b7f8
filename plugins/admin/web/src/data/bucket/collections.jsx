import { useEffect, useState } from 'preact/hooks';
import { batch } from '../../api/client.js';
import { own } from '../../api/json.js';
import { list as listPath } from '../../api/paths.js';
import { readonly } from '../../api/service.js';
import { bucket as text, count } from '../../text.js';
import { Button } from '../../ui/button.jsx';
import { go, href } from '../../ui/router.js';
import { Empty, Failure, Loading } from '../../ui/states.jsx';
import { Table } from '../../ui/table.jsx';
import { Ago } from '../../ui/time.jsx';
import { useObjects } from './useobjects.js';

const counted = 100; // number of collections whose records are counted

/** Counts the records of each collection, after the list is shown. */
function useCounts(bucket, ids) {
  const [counts, setCounts] = useState({});
  useEffect(() => {
    const wanted = ids.filter((id) => !(id in counts));
    if (!wanted.length) return;
    batch(wanted.map((id) => ({ method: 'HEAD', path: listPath('records', bucket, id) }))).then(
      (answers) =>
        setCounts({
          ...counts,
          ...Object.fromEntries(answers.map(({ headers }, i) => [wanted[i], headers['Total-Objects']])),
        }),
      () => {},
    );
  }, [ids.join()]);
  return counts;
}

export function Collections({ bucket, onNew }) {
  const list = useObjects(listPath('collections', bucket), { sort: 'id' });
  const counts = useCounts(
    bucket,
    list.sample(counted).map(({ id }) => id),
  );
  if (list.failure.value && !list.count) return <Failure error={list.failure.value} retry={() => list.reset()} />;
  const columns = [
    { key: 'id', title: text.collection, width: 220, cell: ({ id }) => id },
    {
      key: 'count',
      title: text.records,
      width: 110,
      align: 'end',
      cell: ({ id }) => (own(counts, id) === undefined ? '' : count(Number(counts[id]))),
    },
    {
      key: 'schema',
      title: text.fields,
      width: 320,
      cell: ({ schema }) => <span class="dim">{Object.keys(schema?.properties ?? {}).join(', ')}</span>,
    },
    {
      key: 'changed',
      title: text.changed,
      width: 130,
      cell: (one) => (
        <span class="dim">
          <Ago ms={Number(one.last_modified)} />
        </span>
      ),
    },
  ];
  return (
    <>
      <div class="toolbar">
        <span class="total dim">{list.total.value !== null && text.total(list.total.value)}</span>
        <span class="fill" />
        {!readonly.value && (
          <Button icon="plus" kind="main small" onClick={onNew}>
            {text.newCollection}
          </Button>
        )}
      </div>
      <Table
        label={text.label(bucket)}
        columns={columns}
        count={list.count}
        row={(i) => list.row(i)}
        total={list.total.value}
        href={({ id }) => href(['data', bucket, id])}
        onOpen={({ id }) => go(href(['data', bucket, id]))}
        onSee={(first, last) => list.see(first, last)}
      >
        {!list.whole && !list.count && <Loading />}
        {list.whole && !list.count && (
          <Empty icon="list" title={text.none}>
            <p>{text.noneText}</p>
            {!readonly.value && (
              <Button kind="main" icon="plus" onClick={onNew}>
                {text.newCollection}
              </Button>
            )}
          </Empty>
        )}
      </Table>
    </>
  );
}
