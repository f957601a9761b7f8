package plugins

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
)

// DigestLength is the length of a Digest.
const DigestLength = 32

// userSegment stands for the Digest of a user in the path of a table.
const userSegment = "{user}"

// Digest returns an id for any text, such as the id of a user: the first half of its SHA-256, in
// hexadecimal.
func Digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:DigestLength/2])
}

// TableOptions declare a Table. They count in every program that has the plugin, whether or not the
// settings switch it on: its rows may be from a time when they did.
type TableOptions struct {
	// Path is that of the lists with the rows, and has three segments: "/shout/all/words". The first
	// is the plugin's own, and no plural of a kind. A "*" stands for any id. "{user}" as the second
	// segment, in a path without "*", gives each user a list, which is emptied when he is deleted or
	// erased. Lists such as "/buckets/*/shouts" are deleted with their bucket.
	Path fsm.Path
	// Export puts the rows into `quinto export`, and lets `quinto import` take them. Backups always
	// have them.
	Export bool
	// Credentials means that the rows of a "{user}" give access in his name. They are also deleted
	// when he gets a new password, and when an operator signs him out or locks him out. That includes a
	// row that one of his requests writes at that moment.
	Credentials bool
	// Cache means that `quinto flush-cache` deletes the rows, so that everybody has to sign in again.
	Cache bool
	// Busy is for a table of jobs, whose list is Path. It reports whether one has yet to change the bucket
	// with an id. That cannot be frozen then, because jobs do not move to another cell. It can be nil.
	Busy func(r fsm.Reader, list fsm.Path, bucket string) (bool, error)
}

// Table has the private rows of a plugin. A row is the JSON of a T, which must be an object without
// the members "id" and "last_modified". Rows are replicated like all data, but no client can read
// them, and they cause no events. A flush of the server deletes them. Limit the rows of a user: no
// quota refuses them, and one transaction has to delete them all.
//
// No method writes. Put the operations into RoutePlan.Ops, or give them to Change.Also or Host.Write.
// If a row that Get has read changes before they are applied, the request is decided again. That does
// not hold for what a scan has read, unless you call fsm.Reader.RequireList.
type Table[T any] struct{ table }

// table is what the server knows of a Table.
type table struct {
	TableOptions
	pattern string // for path.Match
}

// UserEraser returns the operations that delete what a plugin has about a user, outside the lists that
// its tables have for him. It is called while the deletion or the erasure of the user is decided,
// maybe more than once, and must have no effects. An error fails the request.
type UserEraser func(r fsm.Reader, user string) ([]fsm.Op, error)

// These only change while the packages of the program are initialised.
var (
	tables      []table
	userErasers []UserEraser
	outboxes    []fsm.Path
)

// NewTable declares a table. Call it for a variable of the package. It panics if the options are wrong
// or the path is taken, because such a program must not start.
func NewTable[T any](o TableOptions) *Table[T] {
	t := table{o, strings.Replace(string(o.Path), "/"+userSegment+"/", "/*/", 1)}
	if t.perUser() && strings.Contains(string(o.Path), "*") { // an erasure would not find the lists
		panic(fmt.Sprintf("plugins: the table %s has both %s and *", o.Path, userSegment))
	}
	switch {
	case o.Path.CheckList() != nil || o.Path.Depth() != 3 || strings.ContainsAny(t.pattern, `?[\{`) || o.Path.List().List() == "/*":
		panic(fmt.Sprintf("plugins: %q is not the path of a table, such as /shout/all/words", o.Path))
	case o.Credentials && !t.perUser():
		panic(fmt.Sprintf("plugins: the table %s has credentials, but no %s", o.Path, userSegment))
	case TableAt(t.pattern) != "":
		panic(fmt.Sprintf("plugins: the table %s would share rows with the table %s", o.Path, TableAt(t.pattern)))
	}
	tables = append(tables, t)
	return &Table[T]{t}
}

// TableAt returns the path of a table that has some of these lists, or "". A "*" in lists stands for
// any id. The server calls it, so that no kind shows private rows.
func TableAt(lists string) fsm.Path {
	same := func(a, b string) bool {
		one, _ := path.Match(a, b) // an invalid pattern matches nothing
		other, _ := path.Match(b, a)
		return one || other
	}
	for _, t := range tables {
		if slices.EqualFunc(strings.Split(t.pattern, "/"), strings.Split(lists, "/"), same) {
			return t.Path
		}
	}
	return ""
}

// RegisterUserEraser adds a UserEraser to the program. Call it from init. Like a table, it counts
// whether or not the settings switch its plugin on.
func RegisterUserEraser(erase UserEraser) { userErasers = append(userErasers, erase) }

// NewOutbox declares a root list for the messages that a plugin writes to its own Notifier, and returns
// it. Unlike rows they are objects, which cause events. No Filter chooses those. Call it for a variable
// of the package.
func NewOutbox(list fsm.Path) fsm.Path {
	outboxes = append(outboxes, list)
	return list
}

// CheckAtRest returns an error if a table is Busy with a bucket. The server calls it. Other errors come
// from r.
func CheckAtRest(r fsm.Reader, bucket string) error {
	for _, t := range tables {
		if t.Busy == nil {
			continue
		}
		busy, err := t.Busy(r, t.Path, bucket)
		if busy {
			err = fmt.Errorf("the bucket %q still has work in the background, such as a cascade: try again in a moment", bucket)
		}
		if err = errors.Join(err, r.RequireList(t.Path)); err != nil {
			return err
		}
	}
	return nil
}

// IsExported reports whether a list belongs to a table with Export.
func IsExported(list fsm.Path) bool {
	return slices.ContainsFunc(tables, func(t table) bool { return t.Export && t.has(list) })
}

// IsCache reports whether a list belongs to a table with Cache.
func IsCache(list fsm.Path) bool {
	return slices.ContainsFunc(tables, func(t table) bool { return t.Cache && t.has(list) })
}

// EraseUser returns the operations that delete what the tables and the UserErasers of the program have
// about a user. The server calls it. Errors come from r and the erasers.
func EraseUser(r fsm.Reader, user string) ([]fsm.Op, error) {
	ops, err := clearUser(r, user, false)
	for _, erase := range userErasers {
		more, failed := erase(r, user)
		ops, err = append(ops, more...), errors.Join(err, failed)
	}
	return ops, err
}

// DeleteCredentials returns the operations that empty a user's lists in the tables with Credentials.
// The server calls it when all his sessions end. Errors come from r.
func DeleteCredentials(r fsm.Reader, user string) ([]fsm.Op, error) { return clearUser(r, user, true) }

func clearUser(r fsm.Reader, user string, onlyCredentials bool) (ops []fsm.Op, err error) {
	for _, t := range tables {
		if t.perUser() && (t.Credentials || !onlyCredentials) {
			more, failed := clearList(r, t.list(Digest(user)))
			ops, err = append(ops, more...), errors.Join(err, failed)
		}
	}
	return ops, err
}

func clearList(r fsm.Reader, list fsm.Path) ([]fsm.Op, error) {
	// A row that is written at the same time must not outlive the others.
	if err := r.RequireList(list); err != nil {
		return nil, err
	}
	// A scan is slow in a transaction that deletes thousands of accounts.
	if l, err := r.List(list); err != nil || l.Count == 0 {
		return nil, err
	}
	op := fsm.Op{Type: fsm.OpDropSystemRows, Path: list}
	err := r.Scan(list, fsm.ScanOptions{}, func(o *fsm.Object) bool {
		op.Members = append(op.Members, o.Path.ID())
		return true
	})
	return []fsm.Op{op}, err
}

func (t table) perUser() bool { return t.Path.List().ID() == userSegment }

func (t table) has(list fsm.Path) bool {
	ok, _ := path.Match(t.pattern, string(list)) // NewTable has checked the pattern
	return ok
}

func (t table) list(ids ...string) fsm.Path {
	list, rest := "", t.pattern
	for _, id := range ids {
		before, after, _ := strings.Cut(rest, "*")
		list, rest = list+before+id, after
	}
	return fsm.Path(list + rest)
}

// List returns a list of the table. It needs an id for each "*" in the path, and a Digest for "{user}".
// The row with an id is at List().Child(id).
func (t *Table[T]) List(ids ...string) fsm.Path { return t.list(ids...) }

// Of returns the list of a user, in a table whose path has "{user}".
func (t *Table[T]) Of(user string) fsm.Path { return t.list(Digest(user)) }

// Has reports whether a list belongs to the table.
func (t *Table[T]) Has(list fsm.Path) bool { return t.has(list) }

// Get returns the row at a path, or the zero value if there is none. So the id may come from a client.
// Errors come from r, or are fsm.ErrCorrupt for a row that is no T.
func (t *Table[T]) Get(r fsm.Reader, at fsm.Path) (row T, found bool, err error) {
	if !at.IsObject() || !t.has(at.List()) {
		return row, false, nil
	}
	o, err := r.Get(at)
	if err != nil || !o.Exists() {
		return row, false, err
	}
	row, err = t.Decode(&o)
	return row, err == nil, err
}

// Scan calls f for the rows of a list, until it returns false. The row that was written last comes
// last. Errors are as for Get.
func (t *Table[T]) Scan(r fsm.Reader, list fsm.Path, f func(at fsm.Path, row T) bool) error {
	var failed error
	err := r.Scan(list, fsm.ScanOptions{}, func(o *fsm.Object) bool {
		var row T
		row, failed = t.Decode(o)
		return failed == nil && f(o.Path, row)
	})
	return errors.Join(err, failed)
}

// Decode returns the row of an object that was read in another way. The error is fsm.ErrCorrupt.
func (*Table[T]) Decode(o *fsm.Object) (row T, err error) {
	if err := json.Unmarshal(o.Data, &row); err != nil {
		return row, fmt.Errorf("%w: %s: %w", fsm.ErrCorrupt, o.Path, err)
	}
	return row, nil
}

// Put returns the operation that creates or replaces a row. The error is fsm.ErrBadPath for a path
// outside the table, such as one whose id has a slash, or says that a T cannot be a row.
func (t *Table[T]) Put(at fsm.Path, row T) (fsm.Op, error) {
	if !at.IsObject() || !t.has(at.List()) {
		return fsm.Op{}, fmt.Errorf("%w: %q is not in the table %s", fsm.ErrBadPath, at, t.Path)
	}
	data, err := json.Marshal(row)
	if err == nil {
		data, err = canon.Canonical(data, canon.Limits{})
	}
	if err != nil {
		return fsm.Op{}, err
	}
	_, hasID := canon.Value(data).Get("id")
	_, hasTime := canon.Value(data).Get("last_modified")
	if canon.Value(data).Kind() != canon.Object || hasID || hasTime {
		return fsm.Op{}, fmt.Errorf("plugins: a row of %s must be a JSON object without id and last_modified", t.Path)
	}
	return fsm.Op{Type: fsm.OpPutSystemRow, Path: at, Data: data}, nil
}

// PutEmpty is Put for a row that says all by existing.
func (*Table[T]) PutEmpty(at fsm.Path) fsm.Op {
	return fsm.Op{Type: fsm.OpPutSystemRow, Path: at, Data: []byte("{}")}
}

// Delete returns the operation that deletes a row, if it exists.
func (t *Table[T]) Delete(at fsm.Path) fsm.Op { return t.DeleteIn(at.List(), at.ID()) }

// DeleteIn is Delete for several rows of one list.
func (*Table[T]) DeleteIn(list fsm.Path, ids ...string) fsm.Op {
	return fsm.Op{Type: fsm.OpDropSystemRows, Path: list, Members: ids}
}

// Clear returns the operations that delete all rows of a list, also those that are written
// meanwhile. Errors come from r.
func (*Table[T]) Clear(r fsm.Reader, list fsm.Path) ([]fsm.Op, error) { return clearList(r, list) }
