package importexport

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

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
	identity    string
	lists       map[fsm.Path]*pgList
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
	if err = p.summarize(ctx); err == nil && permissions == "" {
		err = p.checkPermissions(ctx)
	}
	return p, err
}

// wherePermissions is the advice if the permissions are not found.
const wherePermissions = "name Kinto's permission_url with --permissions-from"

// checkPermissions fails if there are objects, but no permissions. kinto migrate leaves such empty tables
// behind when the permissions move to another database.
func (p *postgresSource) checkPermissions(ctx context.Context) error {
	var missing bool
	err := p.tx.QueryRow(ctx, `SELECT EXISTS (SELECT FROM objects WHERE NOT deleted)
		AND NOT EXISTS (SELECT FROM access_control_entries)`).Scan(&missing)
	if missing {
		return fmt.Errorf("%s has objects, but no permissions: %s, also if it is this database", p.name, wherePermissions)
	}
	return err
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

// passwordParameter is how PostgreSQL also takes passwords.
var passwordParameter = regexp.MustCompile(`(password=)[^&]*`)

// redact returns an address without its passwords.
func redact(text string) string {
	if u, err := url.Parse(text); err == nil && u.User != nil {
		text = u.Redacted()
	}
	return passwordParameter.ReplaceAllString(text, "${1}xxxxx")
}

// lister says which list has the objects of one of Kinto's resources.
type lister struct{ resource, plural, parent string }

var listers = []lister{{"account", "accounts", ""}, {"bucket", "buckets", ""}, {"group", "groups", "bucket"},
	{"collection", "collections", "bucket"}, {"record", "records", "collection"}, {"history", fsm.HistoryName, "bucket"}}

// list returns the list of the objects with this parent_id.
func (l lister) list(parent string) fsm.Path {
	if l.resource == "account" { // in Kinto, each account is in a list of its own
		parent = ""
	}
	return fsm.Path(parent).Child(l.plural)
}

// where is the condition for the objects of a list, with the resource as $1 and the parent as $2.
func (l lister) where() string {
	if l.resource == "account" {
		return "resource_name = $1 AND $2 = ''"
	}
	return "resource_name = $1 AND parent_id = $2"
}

// Name implements Source.
func (p *postgresSource) Name() string { return p.name }

// LeftOut implements Source.
func (p *postgresSource) LeftOut() []string { return p.leftOut }

// Total implements Source.
func (p *postgresSource) Total(context.Context) (n int64, _ error) {
	for path, l := range p.lists {
		if p.selected.Wants(path) {
			n += l.sum.Count
		}
	}
	return n, nil
}

// Items implements Source.
func (p *postgresSource) Items(ctx context.Context, here *inventory, yield func(*Item) error) error {
	if err := here.load(ctx, p.identity); err != nil {
		return err
	}
	for _, l := range listers {
		lists, err := p.listsOf(ctx, l)
		if err != nil {
			return err
		}
		for _, path := range slices.Concat(lists, p.orphans(l, lists)) {
			if !p.selected.Wants(path) && path != "/buckets" {
				continue
			}
			if err := p.list(ctx, l, path, here, yield); err != nil {
				return err
			}
		}
	}
	return nil
}

// listsOf returns the lists of a resource whose parent exists, also the empty ones.
func (p *postgresSource) listsOf(ctx context.Context, l lister) ([]fsm.Path, error) {
	if l.parent == "" {
		return []fsm.Path{l.list("")}, nil
	}
	rows, err := p.tx.Query(ctx, "SELECT parent_id, id FROM objects WHERE resource_name = $1 AND NOT deleted ORDER BY last_modified, id", l.parent)
	if err != nil {
		return nil, err
	}
	var lists []fsm.Path
	var above, id string
	_, err = pgx.ForEachRow(rows, []any{&above, &id}, func() error {
		lists = append(lists, l.list(above+"/"+l.parent+"s/"+id))
		return nil
	})
	return lists, err
}

// orphans returns the other lists of a resource: Kinto leaves records behind when it deletes more
// than 10,000 at once.
func (p *postgresSource) orphans(l lister, lists []fsm.Path) (more []fsm.Path) {
	known := map[fsm.Path]bool{}
	for _, path := range lists {
		known[path] = true
	}
	for path, list := range p.lists {
		if path.ID() == l.plural && !known[path] && list.sum.Count > 0 {
			more, list.orphan = append(more, path), true
		}
	}
	slices.Sort(more)
	return more
}

// list passes the content of one list to yield, and then its timestamp.
func (p *postgresSource) list(ctx context.Context, l lister, path fsm.Path, here *inventory, yield func(*Item) error) (err error) {
	list, held := p.listAt(path), here.of(path)
	end := &Item{Path: path, List: true, LastModified: list.timestamp}
	skips := here.maySkip(path) && !list.orphan
	empty := list.sum.Count == 0 && held.Sum.Count == 0 && held.Timestamp != 0 && p.selected.Wants(path)
	if skips && here.files && l.resource == "record" {
		err := p.readWhere(ctx, l, path, always, "data ? 'attachment'", func(i *Item) error {
			i.onlyFile = true
			return yield(i)
		})
		if err != nil {
			return err
		}
	}
	switch {
	case empty:
		end.part = &part{}
	case skips && held.Sum == list.sum, here.noHistory && l.plural == fsm.HistoryName:
		end.part = &part{sum: list.sum}
	case skips && len(held.Pages) > 1:
		end.part, err = p.changes(ctx, l, path, here, yield)
	case list.sum.Count > 0:
		err = p.read(ctx, l, path, always, yield)
	}
	if err != nil {
		return err
	}
	return yield(end)
}

// timeOf returns the first time in the database that is rounded to t. Old versions of Kinto have stored
// microseconds.
func timeOf(t fsm.Timestamp) pgtype.Timestamp {
	switch t {
	case always.From:
		return pgtype.Timestamp{InfinityModifier: pgtype.NegativeInfinity, Valid: true}
	case always.To:
		return pgtype.Timestamp{InfinityModifier: pgtype.Infinity, Valid: true}
	}
	return pgtype.Timestamp{Time: time.UnixMilli(int64(t)).Add(-time.Millisecond / 2).UTC(), Valid: true}
}

// read passes a part of a list to yield.
func (p *postgresSource) read(ctx context.Context, l lister, list fsm.Path, span Span, yield func(*Item) error) error {
	return p.readWhere(ctx, l, list, span, "TRUE", yield)
}

// readWhere is read for the objects that meet a condition in SQL.
func (p *postgresSource) readWhere(ctx context.Context, l lister, list fsm.Path, span Span, condition string, yield func(*Item) error) error {
	query := `SELECT id, ` + epoch + `, deleted, data::text, ` + objectVersion + ` FROM objects
		WHERE ` + l.where() + ` AND ` + condition + ` AND last_modified >= $3 AND last_modified < $4 ORDER BY last_modified, id COLLATE "C"`
	args := []any{l.resource, string(list.List()), timeOf(span.From), timeOf(span.To)}
	if p.listAt(list).sum.Count <= pageRows {
		_, err := p.readRows(ctx, l, list, yield, query, args...)
		return err
	}
	// With a query for each page and old statistics, PostgreSQL would sort the rest of the list each time.
	_, err := p.tx.Exec(ctx, "DECLARE list NO SCROLL CURSOR FOR "+query, args...)
	for n := pageRows; n == pageRows && err == nil; {
		n, err = p.readRows(ctx, l, list, yield, fmt.Sprint("FETCH ", pageRows, " FROM list"))
	}
	if err == nil {
		_, err = p.tx.Exec(ctx, "CLOSE list")
	}
	return err
}

// readRows passes the objects that a query returns to yield, and returns their number.
func (p *postgresSource) readRows(ctx context.Context, l lister, list fsm.Path, yield func(*Item) error, query string, args ...any) (int, error) {
	rows, err := p.tx.Query(ctx, query, args...)
	if err != nil {
		return 0, err
	}
	var items []Item
	var id, data string
	var at, version int64
	var deleted bool
	_, err = pgx.ForEachRow(rows, []any{&id, &at, &deleted, &data, &version}, func() error {
		i := Item{Path: list.Child(id), LastModified: fsm.Timestamp(at), Deleted: deleted, Version: uint64(version)}
		if !deleted {
			i.Data = []byte(data)
		}
		items = append(items, i)
		return nil
	})
	if err == nil {
		err = p.permissions(ctx, l, items)
	}
	for n := 0; n < len(items) && err == nil; n++ {
		if l.resource == "group" {
			p.dropFormerMembers(&items[n])
		}
		err = yield(&items[n])
	}
	return len(items), err
}

// permissions adds the permissions to items.
func (p *postgresSource) permissions(ctx context.Context, l lister, items []Item) error {
	at := make(map[string]*Item, len(items))
	paths := make([]string, 0, len(items))
	for i := range items {
		at[string(items[i].Path)] = &items[i]
		paths = append(paths, string(items[i].Path))
	}
	rows, err := p.acl.Query(ctx, "SELECT object_id, permission, principal, "+entryVersion+" FROM "+l.entries()+" WHERE object_id = ANY($1)", paths)
	if err != nil {
		return err
	}
	var object, permission, principal string
	var version int64
	_, err = pgx.ForEachRow(rows, []any{&object, &permission, &principal, &version}, func() error {
		i := at[object]
		i.Version += uint64(version)
		if i.Permissions == nil {
			i.Permissions = map[string][]string{}
		}
		i.Permissions[permission] = append(i.Permissions[permission], principal)
		return nil
	})
	return err
}

// dropFormerMembers removes those from the data of a group who have no membership. Here the data decide,
// so they would get the group's rights back.
func (p *postgresSource) dropFormerMembers(group *Item) {
	current := group.Permissions[membership]
	delete(group.Permissions, membership)
	slices.Sort(current)
	var data map[string]json.RawMessage
	var members, former []string
	if json.Unmarshal(group.Data, &data) != nil || json.Unmarshal(data["members"], &members) != nil {
		return // a tombstone, or the node will refuse it
	}
	members = slices.DeleteFunc(members, func(m string) bool {
		_, is := slices.BinarySearch(current, m)
		if !is {
			former = append(former, m)
		}
		return !is
	})
	if len(former) > 0 && p.selected.Wants(group.Path) {
		data["members"], _ = json.Marshal(members) // these cannot fail
		group.Data, _ = json.Marshal(data)
		p.leftOut = append(p.leftOut, fmt.Sprintf("members of %s who no longer have its rights in Kinto, as after DELETE /__user_data__: %s",
			group.Path, someOf(former[:min(len(former), maxNamed)])))
	}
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
