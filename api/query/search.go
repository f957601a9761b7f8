package query

import (
	"strconv"

	"quinto/api/query/fieldpath"
	"quinto/api/query/words"
	"quinto/fsm/canon"
)

// wordSearch means a search with the text index of a list, whatever that is called.
const wordSearch = "search"

// searches reports whether name asks for a search with the list's text index.
func (p *parse) searches(name string) bool {
	return p.SearchFields != nil && (name == p.SearchName || name == wordSearch)
}

func errNoTextIndex() error {
	return refuse(wordSearch, "There is no text index. To compare a field of this name, write eq_search")
}

// checkMeaning refuses a name that is a search or a field, depending on the indexes. Any writer of the
// collection can change these, and in a DELETE or in "none" the other meaning can match everything.
func (p *parse) checkMeaning(name string) error {
	if !p.Delete && p.negated == 0 {
		return nil
	}
	switch op, field := splitOperator(name); {
	case name == wordSearch && p.SearchFields == nil:
		return errNoTextIndex()
	case name != wordSearch && p.searches(name):
		return refuse(name, "Here a search has to be called search. To compare a field of this name, write eq_"+name)
	case field == wordSearch && (op == OpNot || op == OpExclude):
		return refuse(name, `This is no search. Write none=[{"search":"…"}], or eq_search there for a field of this name`)
	}
	return nil
}

// search reads a search, and appends it to filters. All searches of a query share one limit.
func (p *parse) search(filters []Filter, name, text string) ([]Filter, error) {
	wanted, err := words.Parse(text)
	if err != nil {
		return nil, refuse(name, err.Error())
	}
	if p.words += wanted.Len(); p.words > words.MaxWords {
		return nil, refuse(name, words.ErrManyWords.Error())
	}
	p.q.searched = p.SearchFields
	return append(filters, Filter{Op: OpSearch, Field: name, Words: wanted, name: name, path: fieldpath.Of(name), passes: p.SearchFields.Passes()}), nil
}

// SameSearch reports whether q and o, which have the same query string, also mean the same. They do
// not if the text index that one of them uses has changed.
func (q *Query) SameSearch(o *Query) bool {
	return q.searched.Equal(o.searched) && (q.searched == nil || q.searchName == o.searchName)
}

// text returns the words of an object.
func (q *Query) text(obj *Object) *words.Text {
	if obj.Words == nil {
		obj.Words = new(words.Text)
	}
	obj.Words.Read(q.searched, obj.Data)
	return obj.Words
}

// sortValue returns what an object has for a field of the order. A score stays with the object.
func (q *Query) sortValue(obj *Object, s *Sort) canon.Value {
	if obj.lean {
		value, _ := obj.Data.Get(s.Field)
		return value
	}
	if !s.Score {
		return field(obj, &s.path)
	}
	if obj.score == nil {
		obj.score = strconv.AppendInt(nil, score(q.filters, q.text(obj)), 10)
	}
	return obj.score
}

// score adds up the scores of the searches in filters, except for those in "none".
func score(filters []Filter, t *words.Text) (sum int64) {
	for i := range filters {
		switch f := &filters[i]; f.Op {
		case OpSearch:
			sum += f.Words.Score(t)
		case OpAny:
			for _, branch := range f.Branches {
				sum += score(branch, t)
			}
		}
	}
	return sum
}
