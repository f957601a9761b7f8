// Package query parses the query string of a list request as Kinto does: filters, sort order,
// limit, page token and fields. Its errors are Kinto's. But it refuses what it does not
// understand, where Kinto ignores that.
//
// It does not read the objects. A Query says which range of last_modified can match (ScanRange) and
// whether an object matches (Match), and a Page sorts the matches and keeps one page.
//
// The rules are those of kinto.core.resource and of Kinto's PostgreSQL backend, which is the one
// for production. Its API is not stable.
package query

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"quinto/api/query/fieldpath"
	"quinto/api/query/words"
	"quinto/fsm/canon"
)

// Limits of a query string. Parse refuses more.
const (
	MaxQueryBytes = 8 << 10
	MaxFilters    = 50 // on all levels together
	MaxLevels     = 5  // of any, all and none within each other
	MaxInValues   = 1000
	MaxSortFields = 20
	// MaxContainsValues limits the values of contains_ and contains_any_, including nested ones,
	// because each may be compared with every element of a stored array.
	MaxContainsValues = 100
	// DefaultMaxFetch is the default of Kinto's storage_max_fetch_size, the length of the longest
	// page.
	DefaultMaxFetch = 10_000
)

// The fields that every object has, and the one that only tombstones have.
const (
	fieldID       = "id"
	fieldModified = "last_modified"
	fieldDeleted  = "deleted"
)

// dayMillis is how far in the future a timestamp from a client may be.
const dayMillis = 24 * 3600 * 1000

// Options are what the server adds to a query.
type Options struct {
	Now        int64 // in ms; timestamps from a day later on are refused
	PaginateBy int   // Kinto's paginate_by; 0: none
	MaxFetch   int   // Kinto's storage_max_fetch_size; 0: DefaultMaxFetch
	// KnownFields are the fields of a resource with a strict schema (history, permissions), besides
	// id, last_modified and deleted. nil: any field is allowed.
	KnownFields []string
	// TextFields are fields that only have strings. An integer or a boolean in a filter on them is
	// converted to a string, as in Python (kinto.plugins.history: record_id=1).
	TextFields []string
	// Key is for lists whose entries have no time (Kinto's permissions). It is a unique string
	// field, and the entries are sorted by it in descending order, unless _sort says more.
	// Parameters about last_modified have no effect. "": the entries have a time.
	Key string
	// SearchName is the name of the list's text index, and SearchFields are its fields; nil: there
	// is none.
	SearchName   string
	SearchFields *words.Fields
	// Groups says that the caller answers _group and _sum. Otherwise they are refused.
	Groups bool
	// Delete says that the request is a DELETE, which refuses more: see checkNames and checkMeaning.
	Delete bool
	// Spend is called with a number of bytes before a query reads them. If it returns false,
	// nothing matches or is sorted any more, and the caller has to find out why. With Spend, a Query
	// is for one goroutine. It can be nil.
	Spend func(bytes int) bool
}

// Object is an object to match. Data is canonical and has neither id nor last_modified. A tombstone
// needs no Data.
type Object struct {
	ID           string
	LastModified int64 // in ms
	Deleted      bool
	Data         canon.Value
	Revision     uint64 // for the caller; a Query ignores it
	// Words keeps the words of Data once a search has needed them, for other queries and for the
	// score. It has to be new, or Reset, for each object. It can be nil.
	Words *words.Text

	score canon.Value // nil: not computed
	lean  bool        // Data only has the values to sort by: see Query.Lean
	shed  int         // bytes that Data has lost by that
}

// stampBytes is enough for what an object has in an answer besides its data and its id.
const stampBytes = 48

// Size returns the bytes that an object counts for the limit of a page. However a page is read, and
// also for a DELETE, this decides where it ends.
func (o *Object) Size() int { return len(o.Data) + o.shed + len(o.ID) + stampBytes }

// Query is a parsed query. It does not change, and can be used by several goroutines.
type Query struct {
	// Limit is the length of a page. It is never 0, and within the limits of the server.
	Limit int
	// Limited says that the client has chosen a limit.
	Limited bool
	// Sort is the complete sort order. Its last field is unique, so the order is always the same.
	Sort []Sort
	// Token is the position after which the page begins; nil: the first page.
	Token *Token
	// Fields are the fields that the client asks for; nil: whole objects.
	Fields *Fields
	// Group asks for groups in place of objects; nil: it does not.
	Group *Grouping
	// DeprecatedTo says that the query has _to. Kinto then sends an Alert header.
	DeprecatedTo bool

	filters    []Filter
	searchName string
	searched   *words.Fields // nil: no filter is a search
	since      int64         // exclusive bounds of last_modified
	before     int64
	seen       int64 // the latest timestamp that the client knows
	tombstones bool
	params     []param
	spend      func(bytes int) bool
	passes     int // over the data of a match, to sort it and to select its fields
}

// Parse parses a query string, and does not keep its bytes. The error is an *Error or an
// *EncodingError.
func Parse(rawQuery string, opt Options) (*Query, error) {
	params, err := parseParams(rawQuery)
	if err != nil {
		return nil, err
	}
	if opt.MaxFetch <= 0 {
		opt.MaxFetch = DefaultMaxFetch
	}
	q := &Query{params: params, since: math.MinInt64, before: math.MaxInt64, seen: math.MinInt64, spend: opt.Spend, searchName: opt.SearchName}
	p := &parse{Options: opt, q: q}
	if err := p.schema(); err != nil {
		return nil, err
	}
	// Kinto takes the same steps in the same order. If there are several errors, that decides which
	// one is reported.
	for _, step := range []func() error{p.checkNames, p.filters, p.limit, p.sort, p.fields, p.token, p.group} {
		if err := step(); err != nil {
			if bad, ok := errors.AsType[*Error](err); ok {
				bad.Late = true
			}
			return nil, err
		}
	}
	q.passes = q.Fields.depth() + q.Group.passes()
	for i := range q.Sort {
		if s := &q.Sort[i]; s.Field != fieldID && s.Field != fieldModified {
			q.passes += len(s.path.Steps)
		}
	}
	return q, nil
}

// parse is the state of Parse.
type parse struct {
	Options
	q      *Query
	values []canon.Value // of q.params, with the same index
	ints   map[string]int64
	texts  map[string]string

	conditions, words int // so far
	negated           int // how many "none" are around the current filter
}

func (p *parse) known(path fieldpath.Path) bool {
	root := path.Steps[0]
	return p.KnownFields == nil || root == fieldID || root == fieldModified || root == fieldDeleted ||
		slices.Contains(p.KnownFields, root)
}

// limit reads _limit as Kinto does: 0 and an empty value ask for the longest page, even with
// paginate_by.
func (p *parse) limit() error {
	limit, given := p.ints["_limit"]
	p.q.Limited = limit > 0
	if i := p.index("_limit"); !given && i < 0 {
		limit = int64(p.PaginateBy)
	}
	if limit > 0 && p.PaginateBy > 0 {
		limit = min(limit, int64(p.PaginateBy))
	}
	if limit == 0 {
		limit = int64(p.MaxFetch)
	}
	p.q.Limit = int(min(limit, int64(p.MaxFetch)))
	return nil
}

// index returns the index of a parameter, or -1 if it is absent.
func (p *parse) index(name string) int {
	return slices.IndexFunc(p.q.params, func(a param) bool { return a.name == name })
}

// IncludesTombstones reports whether tombstones can match. In Kinto they can if there is any filter
// on last_modified.
func (q *Query) IncludesTombstones() bool { return q.tombstones }

// Unfiltered reports whether all objects match.
func (q *Query) Unfiltered() bool { return len(q.filters) == 0 && !q.tombstones }

// SinceBound returns the timestamp after which all matches are. ok is false if there is none.
func (q *Query) SinceBound() (int64, bool) { return q.since, q.since != math.MinInt64 }

// BeforeBound returns the timestamp before which all matches are. ok is false if there is none.
func (q *Query) BeforeBound() (int64, bool) { return q.before, q.before != math.MaxInt64 }

// SeenTimestamp returns the latest timestamp that the client knows, from _since or _token. ok is
// false if there is none. A node whose list is older has not caught up with what the client has
// already seen.
func (q *Query) SeenTimestamp() (int64, bool) { return q.seen, q.seen != math.MinInt64 }

// Uses reports whether a filter, the order or a group uses a field or something inside it.
func (q *Query) Uses(name string) bool {
	within := func(path fieldpath.Path) bool { return len(path.Steps) > 0 && path.Steps[0] == name }
	return anywhere(q.filters, func(f *Filter) bool { return within(f.path) }) ||
		q.Group != nil && (within(q.Group.sumPath) || slices.ContainsFunc(q.Group.paths, within)) ||
		slices.ContainsFunc(q.Sort, func(s Sort) bool { return within(s.path) })
}

// Text returns the string that all matches have in a field. ok is false if there is no such filter.
func (q *Query) Text(field string) (string, bool) {
	for i := range q.filters {
		if f := &q.filters[i]; f.Field == field && f.Op == OpEq {
			return f.Value.String()
		}
	}
	return "", false
}

// IDs returns the ids that can match, sorted and without duplicates. ok is false if every id can
// match.
func (q *Query) IDs() ([]string, bool) {
	for i := range q.filters {
		f := &q.filters[i]
		if f.Field != fieldID || f.Op != OpEq && f.Op != OpIn {
			continue
		}
		values := f.List
		if f.Op == OpEq {
			values = []canon.Value{f.Value}
		}
		ids := make([]string, 0, len(values))
		for _, v := range values {
			if id, ok := v.String(); ok {
				ids = append(ids, id)
			}
		}
		slices.Sort(ids)
		return slices.Compact(ids), true
	}
	return nil, false
}

// NextPage returns the query string of the next page: that of this page with the actual limit and a
// new token.
func (q *Query) NextPage(token string) string {
	var b strings.Builder
	write := func(name, value string) {
		if b.Len() > 0 {
			b.WriteByte('&')
		}
		b.WriteString(escape(name) + "=" + escape(value))
	}
	set := map[string]string{"_limit": fmt.Sprint(q.Limit), "_token": token}
	for _, p := range q.params {
		values := p.values
		if value, ok := set[p.name]; ok {
			values = []string{value}
		}
		delete(set, p.name)
		for _, value := range values {
			write(p.name, value)
		}
	}
	for _, name := range []string{"_limit", "_token"} {
		if value, ok := set[name]; ok {
			write(name, value)
		}
	}
	return b.String()
}
