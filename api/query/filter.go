package query

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"

	"quinto/api/query/fieldpath"
	"quinto/api/query/words"
	"quinto/fsm/canon"
)

// Op is the operator of a filter.
type Op uint8

// The operators. Those up to OpContainsAny are Kinto's.
const (
	OpEq Op = iota
	OpNot
	OpLt
	OpMax
	OpMin
	OpGt
	OpIn
	OpExclude
	OpLike
	OpHas
	OpContains
	OpContainsAny
	OpAny
	OpNone
	OpSearch
)

// operators are in the order in which Kinto tries their prefixes.
var operators = []struct {
	prefix string
	op     Op
}{
	{"lt_", OpLt}, {"min_", OpMin}, {"max_", OpMax}, {"not_", OpNot}, {"eq_", OpEq}, {"gt_", OpGt}, {"in_", OpIn},
	{"exclude_", OpExclude}, {"like_", OpLike}, {"has_", OpHas}, {"contains_any_", OpContainsAny}, {"contains_", OpContains},
}

// Filter is a condition on an object.
type Filter struct {
	Op       Op
	Field    string // a fieldpath.Path.Name; for OpSearch the name of the text index; "" for OpAny and OpNone
	Value    canon.Value
	List     []canon.Value // for OpIn, OpExclude and OpContainsAny, sorted
	Branches [][]Filter    // for OpAny and OpNone; a branch holds if all its filters do
	Words    *words.Query  // for OpSearch

	name   string // as the client wrote it
	path   fieldpath.Path
	glob   []string // for like: the lower-case texts between the stars
	passes int      // over the data of an object: one for each level of the field, and some for the value to compare with
}

// takesList reports whether the value of an operator is a list.
func (o Op) takesList() bool {
	return o == OpIn || o == OpExclude || o == OpContains || o == OpContainsAny
}

// filters reads all parameters that are filters.
func (p *parse) filters() (err error) {
	for i := range p.q.params {
		if p.q.filters, err = p.parameter(p.q.filters, &p.q.params[i], p.values[i]); err != nil {
			return err
		}
	}
	return nil
}

// parameter appends a parameter to filters if it is one.
func (p *parse) parameter(filters []Filter, a *param, value canon.Value) ([]Filter, error) {
	name := a.name
	bound := name == "_since" || name == "_to" || name == "_before"
	tree := isWord(name) && slices.ContainsFunc(a.values, holdsFilters)
	op, _ := splitOperator(name)
	switch {
	case strings.HasPrefix(name, "_") && !bound:
		return filters, nil
	case len(a.values) > 1 && !op.takesList(): // Kinto compares with the list, so not_ matches all
		return nil, refuse(name, `Given more than once: put each into an object of its own in one "all"`)
	case tree && value.Kind() == canon.Array && tokens(a.values[0]) != tokens(string(value)): // only the last would count
		return nil, refuse(name, "An object has a name twice: put each into an object of its own")
	case tree:
		return p.tree(filters, name, value, 1)
	}
	switch err := cmp.Or(p.count(), p.checkMeaning(name)); {
	case err != nil:
		return nil, err
	case bound:
		return filters, p.bound(name, value)
	case p.searches(name):
		return p.search(filters, name, a.values[0]) // not as JSON: quotes make a phrase
	}
	return p.filter(filters, name, value, 0)
}

// count counts a condition, and refuses one too many.
func (p *parse) count() error {
	if p.conditions++; p.conditions > MaxFilters {
		return refuseUnnamed(fmt.Sprintf("More than %d filters", MaxFilters))
	}
	return nil
}

// bound reads _since, _before and _to. As Kinto documents, null means no bound.
func (p *parse) bound(name string, value canon.Value) error {
	p.q.DeprecatedTo = p.q.DeprecatedTo || name == "_to"
	if value.Kind() == canon.Null {
		return nil
	}
	ts, ok := p.timestamp(value)
	if !ok {
		return refuseValue(name)
	}
	if name == "_since" {
		p.q.seen = max(p.q.seen, int64(ts))
		return p.modified(OpGt, value)
	}
	return p.modified(OpLt, value)
}

// filter reads a condition on a field, and appends it to filters. At level 0, which is the query
// string, one on last_modified brings tombstones, and mostly becomes a bound of the Query.
func (p *parse) filter(filters []Filter, name string, value canon.Value, level int) ([]Filter, error) {
	o, written := splitOperator(name)
	path, err := parseField(name, written)
	if err != nil {
		return nil, err
	}
	field := path.Name
	if !p.known(path) {
		return nil, refuse(name, fmt.Sprintf("Unknown filter field '%s'", name))
	}
	if err := p.checkFilter(name, o, field, value); err != nil {
		return nil, err
	}
	if field == fieldModified && p.Key != "" {
		return filters, nil
	}
	if field == fieldModified {
		p.q.tombstones = p.q.tombstones || level == 0
		switch {
		case o == OpLike || o == OpHas:
		case o == OpNot || level > 0:
			value = timestampNumber(value)
		default:
			return filters, p.modified(o, value)
		}
	}
	if slices.Contains(p.TextFields, field) && (value.IsInt() || value.Kind() == canon.Bool) {
		value = stringValue(canon.Python(value))
	}
	f := Filter{Op: o, Field: field, Value: value, name: name, path: path}
	switch o {
	case OpIn, OpExclude, OpContainsAny:
		value.Elements(func(v canon.Value) bool { f.List = append(f.List, v); return true })
		slices.SortFunc(f.List, canon.Compare)
	case OpLike:
		text, _ := value.String()
		f.glob = compileGlob(text)
	case OpHas:
	default:
		if field == fieldID && (value.IsInt() || value.Kind() == canon.Bool) {
			f.Value = stringValue(canon.Python(value))
		}
	}
	f.passes = len(path.Steps) + bytes.Count(value, []byte{'['}) + bytes.Count(value, []byte{'{'})
	if o == OpContains || o == OpContainsAny {
		f.passes += value.Len()
	}
	return append(filters, f), nil
}

// checkFilter returns the same errors as Kinto, in the same order, and then our own.
func (p *parse) checkFilter(name string, o Op, field string, value canon.Value) error {
	if o == OpLike && value.Kind() != canon.String {
		return refuseValue(name)
	}
	if (o == OpIn || o == OpExclude) && field == fieldID {
		ok := true
		value.Elements(func(v canon.Value) bool { ok = v.Kind() == canon.String; return ok })
		if !ok {
			return refuseValue(name)
		}
	}
	if strings.Contains(name, "\x00") || hasNUL(value) {
		return refuse(name, "Invalid character 0x00")
	}
	if field == fieldModified {
		// A list is not a timestamp, so in_, exclude_ and contains_ always fail here.
		if _, ok := p.timestamp(value); !ok {
			return refuseValue(name)
		}
	}
	if field == fieldID && (o == OpContains || o == OpContainsAny) {
		return refuse(name, "Field 'id' is not an array")
	}
	if o == OpHas && !slices.Contains([]string{"true", "false", "1", "0"}, string(value)) { // to Kinto, False and no are true
		return refuse(name, "Should be true or false")
	}
	return nil
}

// hasNUL looks for an escaped U+0000: u0000 after an odd number of backslashes.
func hasNUL(v canon.Value) bool {
	for s := string(v); ; {
		i := strings.Index(s, `\u0000`)
		if i < 0 {
			return false
		}
		if before := s[:i]; (len(before)-len(strings.TrimRight(before, `\`)))%2 == 0 {
			return true
		}
		s = s[i+2:]
	}
}

// timestamp reads what Kinto accepts: a number, which is truncated, or digits in a string, with or
// without double quotes. It must not be negative or more than a day ahead.
func (p *parse) timestamp(v canon.Value) (float64, bool) {
	n := timestampNumber(v)
	if n == nil {
		return 0, false
	}
	f, ok := n.Float()
	f = math.Trunc(f)
	return f, ok && f >= 0 && f < float64(p.Now+dayMillis)
}

// timestampNumber returns the number in v, or nil if there is none.
func timestampNumber(v canon.Value) canon.Value {
	if v.Kind() == canon.Number {
		return v
	}
	text, ok := v.String()
	if !ok {
		return nil
	}
	if len(text) > 2 && text[0] == '"' && text[len(text)-1] == '"' {
		text = text[1 : len(text)-1]
	}
	if text == "" || strings.Trim(text, "0123456789") != "" {
		return nil
	}
	number, err := canon.Canonical([]byte(strings.TrimLeft(text[:len(text)-1], "0")+text[len(text)-1:]), canon.Limits{})
	if err != nil {
		return nil
	}
	return number
}

// modified narrows the bounds of last_modified. value is a valid timestamp.
func (p *parse) modified(o Op, value canon.Value) error {
	q := p.q
	if p.Key != "" {
		return nil
	}
	q.tombstones = true
	f, _ := timestampNumber(value).Float()
	floor, ceil := int64(math.Floor(f)), int64(math.Ceil(f))
	switch o {
	case OpGt:
		q.since = max(q.since, floor)
	case OpMin:
		q.since = max(q.since, ceil-1)
	case OpLt:
		q.before = min(q.before, ceil)
	case OpMax:
		q.before = min(q.before, floor+1)
	case OpEq:
		// With a fraction, nothing is left between the bounds.
		q.since, q.before = max(q.since, ceil-1), min(q.before, floor+1)
	}
	return nil
}

// Match reports whether an object passes all filters. It ignores the page token, because HEAD
// counts all matches that are not Deleted. Once Options.Spend has returned false, nothing matches.
func (q *Query) Match(obj Object) bool {
	if obj.Deleted && !q.tombstones || obj.LastModified <= q.since || obj.LastModified >= q.before {
		return false
	}
	// The last call also keeps "none" from matching because the time is over.
	return q.allHold(q.filters, &obj) && q.spendPasses(&obj, q.passes)
}

func (q *Query) allHold(filters []Filter, obj *Object) bool {
	for i := range filters {
		if !q.holds(&filters[i], obj) {
			return false
		}
	}
	return true
}

func (q *Query) holds(f *Filter, obj *Object) bool {
	switch f.Op {
	case OpAny, OpNone:
		for _, branch := range f.Branches {
			if q.allHold(branch, obj) {
				return f.Op == OpAny
			}
		}
		return f.Op == OpNone
	case OpSearch:
		return !obj.Deleted && q.spendPasses(obj, f.passes) && f.Words.Match(q.text(obj))
	}
	return q.spendPasses(obj, f.passes) && f.match(field(obj, &f.path))
}

// spendPasses reports the cost of reading an object's data several times. It returns false if there
// is no time for that.
func (q *Query) spendPasses(obj *Object, times int) bool {
	return q.spend == nil || q.spend(len(obj.Data)*times)
}

// tombstoneData is the data of a tombstone.
var tombstoneData = canon.Value(`{"deleted":true}`)

// field returns the value of a field, or nil if it is missing.
func field(obj *Object, path *fieldpath.Path) canon.Value {
	switch path.Name {
	case fieldID:
		return stringValue(obj.ID)
	case fieldModified:
		return strconv.AppendInt(nil, obj.LastModified, 10)
	}
	data := obj.Data
	if obj.Deleted {
		data = tombstoneData
	}
	return path.In(data)
}

// match applies the operator. A missing value is greater than all others, which has the same effect
// as Kinto's rules for it.
func (f *Filter) match(left canon.Value) bool {
	switch f.Op {
	case OpEq:
		return canon.Equal(left, f.Value)
	case OpNot:
		return !canon.Equal(left, f.Value)
	case OpLt:
		return canon.Compare(left, f.Value) < 0
	case OpMax:
		return canon.Compare(left, f.Value) <= 0
	case OpMin:
		return canon.Compare(left, f.Value) >= 0
	case OpGt:
		return canon.Compare(left, f.Value) > 0
	case OpIn, OpExclude:
		_, found := slices.BinarySearchFunc(f.List, left, canon.Compare)
		return found == (f.Op == OpIn)
	case OpLike:
		text, ok := canon.Text(left)
		return ok && matchGlob(f.glob, lower(text))
	case OpHas:
		return (left != nil) == !canon.Falsy(f.Value)
	case OpContains:
		return left.Kind() == canon.Array && canon.Contains(left, f.Value)
	case OpContainsAny:
		found := false
		left.Elements(func(e canon.Value) bool {
			_, found = slices.BinarySearchFunc(f.List, e, canon.Compare)
			return !found
		})
		return found
	}
	return false
}

// lower returns text in lower case as Python does. For Σ the result depends on the letters around
// it, and İ becomes two characters.
func lower(text string) string {
	if !strings.ContainsAny(text, "Σİ") {
		return strings.ToLower(text)
	}
	return cases.Lower(language.Und).String(text)
}

// compileGlob splits a pattern at its stars. A pattern without a star can match anywhere.
func compileGlob(pattern string) []string {
	if !strings.Contains(pattern, "*") {
		pattern = "*" + pattern + "*"
	}
	return strings.Split(lower(pattern), "*")
}

// matchGlob reports whether text consists of the pieces with anything between them. It takes the
// first match of each piece, which is always right, so there is no backtracking.
func matchGlob(pieces []string, text string) bool {
	last := len(pieces) - 1
	if !strings.HasPrefix(text, pieces[0]) {
		return false
	}
	text = text[len(pieces[0]):]
	for _, piece := range pieces[1:last] {
		i := strings.Index(text, piece)
		if i < 0 {
			return false
		}
		text = text[i+len(piece):]
	}
	return strings.HasSuffix(text, pieces[last])
}
