package constraints

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"strings"

	lru "github.com/hashicorp/golang-lru/v2"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
)

// None of the tables is exported: an import makes their rows again.
var (
	catalogs = plugins.NewTable[catalog](plugins.TableOptions{Path: "/buckets/*/constraints"})
	entries  = plugins.NewTable[entry](plugins.TableOptions{Path: "/buckets/*/" + fsm.ByID})
	jobs     = plugins.NewTable[job](plugins.TableOptions{Path: "/constraints/all/jobs", Busy: releases})
)

// catalog has the constraints of one collection. Its id is that of the collection.
type catalog struct {
	Indexes   []index  `json:"indexes,omitempty"`
	Expires   int64    `json:"expires,omitempty"`   // seconds after the last change of a record; 0: never
	Referrers []string `json:"referrers,omitempty"` // the collections with references to this one
	Invalid   string   `json:"invalid,omitempty"`   // the place of a mistake in an imported declaration
}

// What becomes of a reference when its target is deleted.
const refuse, cascade, setNull = "refuse", "cascade", "null"

// index is a unique field, or a reference.
type index struct {
	Name     string   `json:"name"`   // "unique.slug" or "refs.issue"
	Prefix   string   `json:"prefix"` // of its entries; never used again
	Fields   []string `json:"fields"`
	Building bool     `json:"building,omitempty"`

	To     string            `json:"to,omitempty"` // the collection of the targets; empty: it is no reference
	Delete string            `json:"delete,omitempty"`
	Add    map[string]string `json:"add,omitempty"` // expressions by the fields of the target
}

// entry is a row of an index. Its id is one of these:
//
//	prefix key            the record that owns a unique value
//	prefix ! key record   a record that clashes with the owner
//	prefix key record     a reference
//
// key and record are digests, of the values and of the record's id.
type entry struct {
	Record string `json:"record"`
	// Clashed says that an owner has had clashes. It is written again when they change, so a transaction
	// that has read it cannot miss one.
	Clashed bool `json:"clashed,omitempty"`
}

const clashMark = "!"

// digestLength is that of 128 bits in base64.
const digestLength = 22

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return base64.RawURLEncoding.EncodeToString(sum[:16])
}

// key returns the digest of a record's values. It is empty if one is missing or null, as in SQL.
func (x *index) key(data canon.Value) string {
	var values []byte
	for _, field := range x.Fields {
		v, ok := data.GetPath(strings.Split(field, ".")...)
		if !ok || v.Kind() == canon.Null {
			return ""
		}
		values = append(canon.AppendNormal(values, v), ',')
	}
	return digest(x.Prefix + string(values))
}

// keyOfTarget returns the key of the references to a record.
func (x *index) keyOfTarget(id string) string {
	return x.key(canon.Set(canon.Value("{}"), x.Fields[0], canon.AppendString(nil, id)))
}

// target returns the path of the record that one of a collection refers to, or "" if the field has no id.
func (x *index) target(collection fsm.Path, data canon.Value) fsm.Path {
	v, _ := data.Get(x.Fields[0])
	if id, _ := v.String(); id != "" && !strings.Contains(id, "/") {
		return recordsOf(collection.List().Child(x.To)).Child(id)
	}
	return ""
}

func recordsOf(collection fsm.Path) fsm.Path { return collection.Child("records") }

func entriesOf(collection fsm.Path) fsm.Path { return entries.List(collection.Parent().ID()) }

func catalogAt(collection fsm.Path) fsm.Path {
	return catalogs.List(collection.Parent().ID()).Child(collection.ID())
}

const cachedCatalogs = 256

var decoded, _ = lru.New[string, catalog](cachedCatalogs) // only fails without a size

// catalogOf returns the catalog of a collection, which can be empty. Its slices are shared.
func catalogOf(r fsm.Reader, collection fsm.Path) (catalog, error) {
	o, err := r.Get(catalogAt(collection))
	if err != nil || !o.Exists() {
		return catalog{}, err
	}
	c, ok := decoded.Get(string(o.Data))
	if !ok {
		if c, err = catalogs.Decode(&o); err == nil {
			decoded.Add(string(o.Data), c)
		}
	}
	return c, err
}

func (c *catalog) empty() bool {
	return len(c.Indexes)+len(c.Referrers) == 0 && c.Expires == 0 && c.Invalid == ""
}

func (c *catalog) store(tx plugins.Tx, collection fsm.Path) error {
	if c.empty() {
		return tx.Stage(catalogs.Delete(catalogAt(collection)))
	}
	return put(tx, catalogs, catalogAt(collection), *c)
}

// rowTime is the time of all rows. Lists are sorted by time and id, so these are sorted by id.
const rowTime = fsm.ByIDTime

func put[T any](tx plugins.Tx, table *plugins.Table[T], at fsm.Path, row T) error {
	return stage(tx, table, at, row, false)
}

// stage is put. With fresh, there is certainly no such row yet, so nobody looks for one.
func stage[T any](tx plugins.Tx, table *plugins.Table[T], at fsm.Path, row T, fresh bool) error {
	op, err := table.Put(at, row)
	if err != nil {
		return err
	}
	op.LastModified, op.HasTime, op.Exact, op.Fresh = rowTime, true, true, fresh
	return tx.Stage(op)
}

// lastChar comes after all characters of ids.
const lastChar = "~"

// scanned is a row with its id and its revision.
type scanned[T any] struct {
	row      T
	id       string
	revision fsm.Revision
}

// scan returns the first rows of a list whose ids have a prefix, and come after an id.
func scan[T any](r fsm.Reader, table *plugins.Table[T], list fsm.Path, prefix, after string, most int) (rows []scanned[T], err error) {
	within := fsm.ScanOptions{Start: &fsm.Position{LastModified: rowTime, ID: max(prefix, after+" ")}, End: &fsm.Position{LastModified: rowTime, ID: prefix + lastChar}}
	if within.Start.ID >= within.End.ID {
		return nil, nil
	}
	failed := r.Scan(list, within, func(o *fsm.Object) bool {
		found := scanned[T]{id: o.Path.ID(), revision: o.Revision}
		found.row, err = table.Decode(o)
		rows = append(rows, found)
		return err == nil && len(rows) < most
	})
	return rows, cmp.Or(failed, err)
}

// insert makes sure that the index has a record. It returns the other record that owns its value, if any.
// created says that the record is new.
func (x *index) insert(tx plugins.Tx, record fsm.Path, key string, created bool) (owner string, err error) {
	list, own := entriesOf(record.Parent()), entry{Record: record.ID()}
	at := list.Child(x.Prefix + key)
	if x.To != "" {
		if at += fsm.Path(digest(own.Record)); created {
			return "", stage(tx, entries, at, own, true)
		}
	}
	first, found, err := entries.Get(tx, at)
	switch {
	case err != nil || first.Record == own.Record:
		return "", err
	case !found:
		return "", put(tx, entries, at, own)
	}
	first.Clashed = true
	return first.Record, cmp.Or(put(tx, entries, at, first), put(tx, entries, list.Child(x.Prefix+clashMark+key+digest(own.Record)), own))
}

// remove takes a record out of the index. If it has owned a value, a record that clashed gets it.
func (x *index) remove(tx plugins.Tx, record fsm.Path, key string) error {
	list := entriesOf(record.Parent())
	if x.To != "" {
		return tx.Stage(entries.DeleteIn(list, x.Prefix+key+digest(record.ID())))
	}
	at, clashes := list.Child(x.Prefix+key), x.Prefix+clashMark+key
	owner, found, err := entries.Get(tx, at)
	switch {
	case !found:
		return err
	case owner.Record != record.ID():
		return cmp.Or(tx.Stage(entries.DeleteIn(list, clashes+digest(record.ID()))), put(tx, entries, at, owner))
	case !owner.Clashed:
		return tx.Stage(entries.Delete(at))
	}
	next, err := scan(tx, entries, list, clashes, "", 1)
	if len(next) == 0 || err != nil {
		return cmp.Or(err, tx.Stage(entries.Delete(at)))
	}
	owner.Record = next[0].row.Record
	return cmp.Or(tx.Stage(entries.DeleteIn(list, next[0].id)), put(tx, entries, at, owner))
}
