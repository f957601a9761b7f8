// Package index keeps the indexes of one node, and finds candidates for queries in them.
//
// An index is a function of the state. It is not replicated: each node builds its own in the
// background, and Apply keeps it up to date in the same batch as the objects. So a view of the
// state has the indexes of exactly that state. An index only proposes objects. The caller tests
// each of them, as it does in a scan (docs/adr/0030-indexes-beside-the-state.md).
//
// The API of this package is not stable.
package index

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"

	"quinto/api/query/fieldpath"
	"quinto/api/query/words"
	"quinto/fsm/canon"
)

// Limits of the declarations of a collection.
const (
	MaxIndexes    = 10
	MaxEach       = 2 // indexes with Each
	MaxFields     = 3
	MaxFieldBytes = canon.DefaultKeyBytes // of the name of a field
	MaxFieldDepth = 5                     // parts of a name with dots
)

// Def is the declaration of an index. It has either Fields or Text.
type Def struct {
	Name   string   `json:"id"`
	Fields []string `json:"fields,omitempty"`
	Each   bool     `json:"each,omitempty"`  // the first field is an array, and its elements are indexed
	Count  bool     `json:"count,omitempty"` // the number of records is kept for each value
	Text   []string `json:"text,omitempty"`  // fields whose words are indexed
}

// FieldError is what is wrong with a declaration.
type FieldError struct {
	Name        string // such as quinto.indexes.by_status.fields
	Description string
}

// Declarations returns the part of a collection's data that declares indexes, or nil.
func Declarations(collection canon.Value) canon.Value {
	if !bytes.Contains(collection, []byte(`indexes":`)) { // much faster than parsing a large schema
		return nil
	}
	all, _ := collection.GetPath("quinto", "indexes")
	return all
}

// Declared returns the indexes in the data of a collection. If a declaration is wrong, there are
// none: data from an import was never checked.
func Declared(collection canon.Value) []Def {
	defs, _ := Parse(Declarations(collection), MaxIndexes)
	return defs
}

// Parse reads the declarations of at most limit indexes. null declares nothing.
func Parse(all canon.Value, limit int) (defs []Def, fieldError *FieldError) {
	const place = "quinto.indexes"
	if kind := all.Kind(); kind != canon.Object && kind != canon.Missing && kind != canon.Null {
		return nil, &FieldError{place, "Must be an object with a declaration for each name"}
	}
	texts, arrays := 0, 0
	all.Each(func(name string, v canon.Value) bool {
		if v.Kind() == canon.Null {
			return true
		}
		d := Def{Name: name}
		if fieldError = d.parse(place+"."+name, v); fieldError != nil {
			return false
		}
		if defs = append(defs, d); d.Each {
			arrays++
		}
		switch texts += min(1, len(d.Text)); {
		case len(defs) > limit:
			fieldError = &FieldError{place, fmt.Sprintf("More than %d indexes: the limit is quinto.limit_indexes", limit)}
		case texts > 1:
			fieldError = &FieldError{place, "More than one text index"}
		case arrays > MaxEach:
			fieldError = &FieldError{place, fmt.Sprintf("More than %d indexes with each", MaxEach)}
		}
		return fieldError == nil
	})
	if fieldError != nil {
		return nil, fieldError
	}
	return defs, nil
}

var (
	validName = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9_]{0,63}$`)
	// The name of a text index is a parameter of queries, so it must mean nothing else there.
	takenName = regexp.MustCompile(`^((id|last_modified|deleted|any|all|none)$|(lt|gt|min|max|eq|not|in|exclude|like|has|contains)_)`)
)

func (d *Def) parse(place string, v canon.Value) (fieldError *FieldError) {
	if !validName.MatchString(d.Name) {
		return &FieldError{place, "A name begins with a letter, and has up to 64 letters, digits and underscores"}
	}
	v.Each(func(key string, v canon.Value) bool {
		problem := "Unknown option: there are fields, each, count and text"
		switch key {
		case "fields":
			d.Fields, problem = parseFields(v, MaxFields)
		case "text":
			d.Text, problem = parseFields(v, words.MaxFields)
		case "each":
			d.Each, problem = parseFlag(v)
		case "count":
			d.Count, problem = parseFlag(v)
		}
		if problem != "" {
			fieldError = &FieldError{place + "." + key, problem}
		}
		return fieldError == nil
	})
	switch text := d.Text != nil; {
	case fieldError != nil:
		return fieldError
	case text == (d.Fields != nil):
		return &FieldError{place, "Must be an object with either fields or text"}
	case text && (d.Each || d.Count):
		return &FieldError{place, "A text index has neither each nor count"}
	case text && takenName.MatchString(d.Name):
		return &FieldError{place, "This name has another meaning in a query"}
	case slices.Contains(d.Text, fieldID), d.Each && d.Fields[0] == fieldID:
		return &FieldError{place, "The id has neither words nor elements"}
	}
	return nil
}

func parseFlag(v canon.Value) (flag bool, problem string) {
	flag, ok := v.Bool()
	if !ok {
		problem = "Must be true or false"
	}
	return flag, problem
}

// The fields that are not in the data of an object.
const (
	fieldID       = "id"
	fieldModified = "last_modified"
)

func parseFields(v canon.Value, most int) (fields []string, problem string) {
	if n := v.Len(); v.Kind() != canon.Array || n == 0 || n > most {
		return nil, fmt.Sprintf("Must be a list of 1 to %d names of fields", most)
	}
	v.Elements(func(e canon.Value) bool {
		written, _ := e.String()
		path, ok := fieldpath.Parse(written)
		name := path.Name
		switch {
		case !ok && written != "":
			problem = "The name in quotes is not a JSON string"
		case !ok || len(path.Plain()) > MaxFieldBytes || len(path.Steps) > MaxFieldDepth:
			problem = fmt.Sprintf("The name of a field is a text of 1 to %d bytes, with at most %d dots", MaxFieldBytes, MaxFieldDepth-1)
		case written[0] == '-':
			problem = "Leave out the minus sign: an index is read in both directions. If the field has it, put its name in quotes"
		case name == fieldModified:
			problem = "Leave out last_modified: every index ends with it"
		case slices.Contains(fields, name):
			problem = "A field is named twice"
		}
		fields = append(fields, name)
		return problem == ""
	})
	return fields, problem
}
