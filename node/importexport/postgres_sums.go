package importexport

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"quinto/fsm"
)

// The version of an object is that of its row plus those of its access control entries. last_modified
// would not do: clients can set it, and DELETE /__user_data__ changes permissions without it. xmin is
// the transaction that wrote a row. The hashes have 48 bits, so that their sums fit into a bigint.
const (
	objectVersion = "(hashtextextended(id, xmin::text::bigint) >> 16)"
	entryVersion  = "(hashtextextended(object_id, xmin::text::bigint) >> 16)"
)

// entriesWithMembers is the table of permissions, with a row for each membership in a group too. Kinto
// decides by those rows. DELETE /__user_data__ removes them, but leaves the user in the group's data.
const entriesWithMembers = `(SELECT object_id, permission, principal, xmin FROM access_control_entries
	UNION ALL SELECT principal, '` + membership + `', user_id, xmin FROM user_principals) AS granted`

// membership is the permission of such a row.
const membership = "(member)"

// entries returns the table with the permissions of a resource.
func (l lister) entries() string {
	if l.resource == "group" {
		return entriesWithMembers
	}
	return "access_control_entries"
}

// pgList is a list in the database.
type pgList struct {
	sum       Sum
	timestamp fsm.Timestamp // of the newest object or tombstone, or what Kinto noted when the list was empty
	orphan    bool          // its parent is gone
}

func (p *postgresSource) listAt(path fsm.Path) *pgList {
	if p.lists[path] == nil {
		p.lists[path] = &pgList{}
	}
	return p.lists[path]
}

// summarize finds the lists and their sums, and notes what cannot be imported. The database goes through
// each table once for that, without the data of the objects.
func (p *postgresSource) summarize(ctx context.Context) error {
	p.lists = map[fsm.Path]*pgList{}
	// Unlike the address, this is the same from everywhere, also on a standby. A copy is another source.
	err := p.tx.QueryRow(ctx, `SELECT concat_ws(' ', oid, (SELECT MIN(value) FROM metadata WHERE name = 'created_at'))
		FROM pg_database WHERE datname = current_database()`).Scan(&p.identity)
	if err != nil {
		return fmt.Errorf("it has none of Kinto's tables: %w", err)
	}
	rows, err := p.tx.Query(ctx, `SELECT resource_name, parent_id, `+epoch+`, n, live, versions FROM (
		SELECT resource_name, parent_id, MAX(last_modified) AS last_modified, count(*) AS n, count(*) FILTER (WHERE NOT deleted) AS live,
			sum(`+objectVersion+`)::bigint AS versions FROM objects GROUP BY 1, 2
		UNION ALL SELECT resource_name, parent_id, last_modified, 0, 0, 0 FROM timestamps) AS both_tables`)
	if err != nil {
		return err
	}
	var resource, parent string
	var at, count, live, versions int64
	others := map[string]int64{}
	_, err = pgx.ForEachRow(rows, []any{&resource, &parent, &at, &count, &live, &versions}, func() error {
		if n := slices.IndexFunc(listers, func(l lister) bool { return l.resource == resource }); n >= 0 {
			l := p.listAt(listers[n].list(parent))
			l.sum.add(Sum{count, uint64(versions)})
			l.timestamp = max(l.timestamp, fsm.Timestamp(at))
		} else if live > 0 && resource != "attachments" { // Kinto's links to files are made again from the records
			others[resource] += live
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(others)) {
		p.leftOut = append(p.leftOut, fmt.Sprintf("%d objects of resource %q", others[name], name))
	}
	if err := p.addEntries(ctx); err != nil {
		return fmt.Errorf("the permissions cannot be read: %w; %s", err, wherePermissions)
	}
	return nil
}

// addEntries adds the permissions to the sums of the lists.
func (p *postgresSource) addEntries(ctx context.Context) error {
	rows, err := p.acl.Query(ctx, `SELECT left(object_id, -strpos(reverse(object_id), '/')), sum(`+entryVersion+`)::bigint
		FROM `+entriesWithMembers+` GROUP BY 1`)
	if err != nil {
		return err
	}
	var list string
	var versions int64
	_, err = pgx.ForEachRow(rows, []any{&list, &versions}, func() error {
		p.listAt(fsm.Path(list)).sum.Versions += uint64(versions)
		return nil
	})
	return err
}

// changes passes to yield what has changed in a long list. Usually that is all at its end. If the sums
// still differ after that, the pages that differ are read again.
func (p *postgresSource) changes(ctx context.Context, l lister, list fsm.Path, here *inventory, yield func(*Item) error) (*part, error) {
	if err := p.read(ctx, l, list, Span{here.of(list).Newest + 1, always.To}, yield); err != nil {
		return nil, err
	}
	if err := here.refresh(ctx, list); err != nil {
		return nil, err
	}
	held := here.of(list)
	if held.Sum == p.lists[list].sum {
		return &part{sum: held.Sum, checked: true}, nil
	}
	if p.other != nil || len(held.Pages) == 0 { // two databases cannot be joined
		return nil, p.read(ctx, l, list, always, yield)
	}
	sums, err := p.pageSums(ctx, l, list, held.Pages)
	read := &part{} // its sum is without the permissions of objects that are gone
	for n := 0; n < len(sums) && err == nil; n++ {
		read.sum.add(sums[n])
		if page := held.Pages[n]; page.Sum != sums[n] {
			read.read = append(read.read, page.Span)
			err = p.read(ctx, l, list, page.Span, yield)
		}
	}
	return read, err
}

// pageSums returns the sum that the database has in the span of each page.
func (p *postgresSource) pageSums(ctx context.Context, l lister, list fsm.Path, pages []Page) ([]Sum, error) {
	starts := make([]pgtype.Timestamp, len(pages))
	for n := range pages {
		starts[n] = timeOf(pages[n].From)
	}
	// With old statistics, PostgreSQL would compare each object with each entry.
	if _, err := p.tx.Exec(ctx, "SET LOCAL enable_nestloop = off"); err != nil {
		return nil, err
	}
	rows, err := p.tx.Query(ctx, `SELECT width_bucket(last_modified, $4::timestamp[]) - 1, count(*), sum(version + COALESCE(entries, 0))::bigint
		FROM (SELECT $3::text || '/' || id AS object_id, last_modified, `+objectVersion+` AS version FROM objects WHERE `+l.where()+`) AS o
		LEFT JOIN (SELECT object_id, sum(`+entryVersion+`)::bigint AS entries FROM `+l.entries()+`
			WHERE object_id > $3::text || '/' AND object_id < $3::text || '0' GROUP BY 1) AS e USING (object_id)
		GROUP BY 1`, l.resource, string(list.List()), string(list), starts)
	if err != nil {
		return nil, err
	}
	sums := make([]Sum, len(pages))
	var page, count, versions int64
	_, err = pgx.ForEachRow(rows, []any{&page, &count, &versions}, func() error {
		sums[page] = Sum{count, uint64(versions)}
		return nil
	})
	return sums, err
}
