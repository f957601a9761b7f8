package transfer

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"quinto/fsm"
)

// pageRows is how many rows are read from the database at once.
const pageRows = 500

// epoch is the time column of Kinto's tables in ms, as in Kinto's function as_epoch.
const epoch = "(EXTRACT(EPOCH FROM last_modified) * 1000)::BIGINT"

// postgresSource reads Kinto's PostgreSQL tables (version 26 of its storage) in one
// transaction. So it sees the state of one moment, even if others go on writing.
type postgresSource struct {
	name        string
	conn, other *pgx.Conn // other: for the permissions, if they are in another database
	tx, acl     pgx.Tx
	selected    Selection
	leftOut     []string
}

func openPostgres(ctx context.Context, dsn, permissions string, selected Selection) (_ *postgresSource, err error) {
	p := &postgresSource{name: redact(dsn), selected: selected}
	defer func() {
		if err != nil {
			err = errors.Join(err, p.Close(ctx))
		}
	}()
	if p.conn, p.tx, err = snapshotOf(ctx, dsn); err != nil {
		return nil, fmt.Errorf("%s: %w", p.name, err)
	}
	p.acl = p.tx
	if permissions != "" && permissions != dsn {
		if p.other, p.acl, err = snapshotOf(ctx, permissions); err != nil {
			return nil, fmt.Errorf("%s: %w", redact(permissions), err)
		}
	}
	return p, p.countOthers(ctx)
}

func snapshotOf(ctx context.Context, dsn string) (*pgx.Conn, pgx.Tx, error) {
	// The URLs of some Kinto servers contain the name of SQLAlchemy's driver.
	dsn = strings.Replace(dsn, "postgresql+psycopg2://", "postgresql://", 1)
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return nil, nil, err
	}
	tx, err := conn.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly})
	return conn, tx, err
}

func redact(text string) string {
	if u, err := url.Parse(text); err == nil && u.User != nil {
		return u.Redacted()
	}
	return text
}

// lister says which list has the objects of one of Kinto's resources.
type lister struct{ resource, plural string }

var listers = []lister{{"account", "accounts"}, {"bucket", "buckets"}, {"group", "groups"}, {"collection", "collections"}, {"record", "records"}, {"history", historyPlural}}

// countOthers notes what is in the database and cannot be imported.
func (p *postgresSource) countOthers(ctx context.Context) error {
	rows, err := p.tx.Query(ctx, "SELECT resource_name, count(*) FROM objects WHERE NOT deleted GROUP BY resource_name ORDER BY resource_name")
	if err != nil {
		return fmt.Errorf("it has none of Kinto's tables: %w", err)
	}
	var name string
	var count int64
	_, err = pgx.ForEachRow(rows, []any{&name, &count}, func() error {
		// Kinto's links between records and files are made again from the records.
		if name != "attachments" && !slices.ContainsFunc(listers, func(l lister) bool { return l.resource == name }) {
			p.leftOut = append(p.leftOut, fmt.Sprintf("%d objects of resource %q", count, name))
		}
		return nil
	})
	return err
}

// Name implements Source.
func (p *postgresSource) Name() string { return p.name }

// LeftOut implements Source.
func (p *postgresSource) LeftOut() []string { return p.leftOut }

// Total implements Source.
func (p *postgresSource) Total(ctx context.Context) (n int64, err error) {
	err = p.tx.QueryRow(ctx, "SELECT count(*) FROM objects WHERE resource_name IN ('account', 'bucket', 'group', 'collection', 'record', 'history')").Scan(&n)
	return n, err
}

// Items implements Source.
func (p *postgresSource) Items(ctx context.Context, resume func(fsm.Path) (position, bool), yield func(*Item) error) error {
	stamps, err := p.timestamps(ctx)
	if err != nil {
		return err
	}
	var parents []string // first of groups and collections, later of records
	var collections []string
	remember := func(i *Item) error {
		if !i.List && !i.Deleted && i.Refused == "" {
			switch i.Path.List().ID() {
			case "buckets":
				parents = append(parents, string(i.Path))
			case "collections":
				collections = append(collections, string(i.Path))
			}
		}
		return yield(i)
	}
	for _, l := range listers {
		lists := []string{""}
		switch l.resource {
		case "group", "collection", "history":
			lists = parents
		case "record":
			lists = collections
		}
		for _, parent := range p.withOrphans(l, lists, stamps) {
			if err := p.list(ctx, l, parent, stamps, resume, remember); err != nil {
				return err
			}
		}
	}
	return nil
}

// withOrphans adds parents that are only named by objects: Kinto leaves records behind when it
// deletes more than 10,000 at once.
func (p *postgresSource) withOrphans(l lister, lists []string, stamps map[stampKey]fsm.Timestamp) []string {
	all := slices.Clone(lists)
	known := map[string]bool{}
	for _, parent := range lists {
		known[parent] = true
	}
	if l.resource == "account" {
		return all
	}
	var more []string
	for k := range stamps {
		if k.resource == l.resource && !known[k.parent] && k.parent != "" {
			more = append(more, k.parent)
		}
	}
	slices.Sort(more)
	return append(all, more...)
}

type stampKey struct{ resource, parent string }

// timestamps returns the timestamps of all lists: that of the newest object or tombstone, or
// what Kinto noted when the list was empty.
func (p *postgresSource) timestamps(ctx context.Context) (map[stampKey]fsm.Timestamp, error) {
	rows, err := p.tx.Query(ctx, `SELECT resource_name, parent_id, MAX(at) FROM (
		SELECT resource_name, parent_id, `+epoch+` AS at FROM objects
		UNION ALL SELECT resource_name, parent_id, `+epoch+` FROM timestamps) AS both_tables GROUP BY 1, 2`)
	if err != nil {
		return nil, err
	}
	all := map[stampKey]fsm.Timestamp{}
	var k stampKey
	var at int64
	_, err = pgx.ForEachRow(rows, []any{&k.resource, &k.parent, &at}, func() error {
		if k.resource == "account" { // in Kinto, each account is in a list of its own
			k.parent = ""
		}
		all[k] = max(all[k], fsm.Timestamp(at))
		return nil
	})
	return all, err
}

// list passes the content of one list to yield, and then its timestamp.
func (p *postgresSource) list(ctx context.Context, l lister, parent string, stamps map[stampKey]fsm.Timestamp,
	resume func(fsm.Path) (position, bool), yield func(*Item) error) error {
	path := fsm.Path(parent).Child(l.plural)
	if !p.selected.Wants(path) && path != "/buckets" {
		return nil
	}
	from, done := resume(path)
	if l.resource == "bucket" || l.resource == "collection" {
		from, done = position{}, false // what is below them still has to be found
	}
	for !done {
		items, err := p.page(ctx, l, parent, from)
		if err != nil {
			return err
		}
		for i := range items {
			if err := yield(&items[i]); err != nil {
				return err
			}
		}
		if done = len(items) < pageRows; !done {
			last := items[len(items)-1]
			from = position{last.LastModified, last.Path.ID()}
		}
	}
	return yield(&Item{Path: path, List: true, LastModified: stamps[stampKey{l.resource, parent}]})
}

func (p *postgresSource) page(ctx context.Context, l lister, parent string, from position) ([]Item, error) {
	where := "parent_id = $2"
	if l.resource == "account" {
		where = "$2 = ''"
	}
	rows, err := p.tx.Query(ctx, `SELECT id, `+epoch+`, deleted, data::text FROM objects
		WHERE resource_name = $1 AND `+where+` AND (last_modified, id COLLATE "C") > (TIMESTAMP 'epoch' + $3::bigint * INTERVAL '1 millisecond', $4::text)
		ORDER BY last_modified, id COLLATE "C" LIMIT `+fmt.Sprint(pageRows), l.resource, parent, int64(from.LastModified), from.ID)
	if err != nil {
		return nil, err
	}
	list := fsm.Path(parent).Child(l.plural)
	var items []Item
	var id, data string
	var at int64
	var deleted bool
	_, err = pgx.ForEachRow(rows, []any{&id, &at, &deleted, &data}, func() error {
		i := Item{Path: list.Child(id), LastModified: fsm.Timestamp(at), Deleted: deleted}
		if !deleted {
			i.Data = []byte(data)
		}
		items = append(items, i)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return items, p.permissions(ctx, items)
}

// permissions adds the permissions to items.
func (p *postgresSource) permissions(ctx context.Context, items []Item) error {
	at := make(map[string]*Item, len(items))
	paths := make([]string, 0, len(items))
	for i := range items {
		if !items[i].Deleted {
			at[string(items[i].Path)] = &items[i]
			paths = append(paths, string(items[i].Path))
		}
	}
	rows, err := p.acl.Query(ctx, "SELECT object_id, permission, principal FROM access_control_entries WHERE object_id = ANY($1)", paths)
	if err != nil {
		return err
	}
	var object, permission, principal string
	_, err = pgx.ForEachRow(rows, []any{&object, &permission, &principal}, func() error {
		i := at[object]
		if i.Permissions == nil {
			i.Permissions = map[string][]string{}
		}
		i.Permissions[permission] = append(i.Permissions[permission], principal)
		return nil
	})
	return err
}

// Close implements Source.
func (p *postgresSource) Close(ctx context.Context) error {
	var errs []error
	for _, c := range []*pgx.Conn{p.conn, p.other} {
		if c != nil {
			errs = append(errs, c.Close(ctx))
		}
	}
	return errors.Join(errs...)
}
