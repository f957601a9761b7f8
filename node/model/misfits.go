package model

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"

	"quinto/api/kinds"
	"quinto/fsm/canon"
	"quinto/plugins/kit/defaults"
)

// shownMisfits bounds the records that are named for one collection.
const shownMisfits = 20

// check says what is wrong with a record, or nothing.
type check func(id string, record canon.Value) string

// warnings returns lines about the records that would not fit what is new in the data of an object.
func (o *object) warnings(ctx context.Context, s Server, bucket string, old, now canon.Value) (lines []string, _ error) {
	if strings.HasPrefix(o.path, "/collections/") {
		return misfits(ctx, s, bucket+o.path, old, now)
	}
	schema := now.Members()["record:schema"]
	if schema == nil || diffData("", old.Members()["record:schema"], schema) == nil {
		return nil, nil
	}
	ids, err := s.ids(ctx, bucket+"/collections")
	for i := 0; err == nil && i < len(ids); i++ {
		var found []string
		if found, err = misfits(ctx, s, bucket+"/collections/"+ids[i], nil, canon.Set(canon.Value("{}"), "schema", schema)); found != nil {
			lines = append(append(lines, "! in "+ids[i]+":"), found...)
		}
	}
	return lines, err
}

// misfits returns lines about the records of a collection that would not fit what is new in its data.
func misfits(ctx context.Context, s Server, collection string, old, now canon.Value) (lines []string, _ error) {
	isNew := func(place ...string) bool {
		before, _ := old.GetPath(place...)
		after, _ := now.GetPath(place...)
		return diffData("", before, after) != nil
	}
	var checks []check
	if schema, ok := now.Get("schema"); ok && (isNew("schema") || isNew("quinto", defaults.Key)) {
		checks = append(checks, fitsSchema(schema))
	}
	unique, _ := now.GetPath("quinto", "unique")
	for name, fields := range unique.Each {
		if isNew("quinto", "unique", name) {
			checks = append(checks, isUnique(name, fields, now))
		}
	}
	refs, _ := now.GetPath("quinto", "refs")
	for field, ref := range refs.Each {
		if isNew("quinto", "refs", field, "add") {
			lines = append(lines, fmt.Sprintf("! refs.%s.add: the records that exist count as added: correct the sums by hand", field))
		}
		if to, _ := ref.Members()["to"].String(); isNew("quinto", "refs", field, "to") && kinds.ValidName(to) {
			c, err := hasTarget(ctx, s, field, path.Dir(collection)+"/"+to)
			if checks = append(checks, c); err != nil {
				return nil, err
			}
		}
	}
	if _, expires := now.GetPath("quinto", "expires", "after_seconds"); expires && isNew("quinto", "expires") {
		lines = append(lines, "! the records that are older than this are deleted at once")
	}
	if checks == nil {
		return lines, nil
	}
	found := 0
	err := s.each(ctx, collection+"/records", "_sort=last_modified", func(id string, record canon.Value) {
		for _, c := range checks {
			if why := c(id, defaults.Fill(defaults.Schema(now), record)); why != "" {
				if found++; found <= shownMisfits {
					lines = append(lines, fmt.Sprintf("! record %s: %.200s", id, why))
				}
			}
		}
	})
	if found > shownMisfits {
		lines = append(lines, fmt.Sprintf("! and %d more", found-shownMisfits))
	}
	return lines, err
}

func fitsSchema(schema canon.Value) check {
	cache, ignored := &kinds.SchemaCache{}, []string{"last_modified", kinds.SchemaField}
	if _, ok := schema.GetPath("properties", "id"); !ok {
		ignored = append(ignored, "id")
	}
	return func(_ string, record canon.Value) string {
		fault, err := cache.Validate(kinds.SchemaSource{}, schema, record, ignored, func(int) error { return nil })
		if err != nil {
			return "not checked: " + err.Error()
		} else if fault == nil {
			return ""
		}
		if strings.HasSuffix(fault.Message, "is a required property") { // as in Kinto, Field can be another one
			return fault.Message
		}
		return canon.PythonStr(fault.Field) + ": " + fault.Message
	}
}

func isUnique(name string, fields, collection canon.Value) check {
	first := map[[sha256.Size]byte]string{}
	return func(id string, record canon.Value) string {
		var values []byte
		for e := range fields.Elements {
			field, _ := e.String()
			v, ok := record.GetPath(strings.Split(field, ".")...)
			if _, isSet := collection.GetPath("quinto", "rules", "set", field); isSet && !ok {
				return fmt.Sprintf("unique.%s: it only gets %s with its next write, which can then clash", name, field)
			}
			if !ok || v.Kind() == canon.Null {
				return ""
			}
			values = append(canon.AppendNormal(values, v), ',')
		}
		key := sha256.Sum256(values)
		if other, taken := first[key]; taken && other != id {
			return fmt.Sprintf("unique.%s: the same as in %s", name, other)
		}
		first[key] = id
		return ""
	}
}

func hasTarget(ctx context.Context, s Server, field, collection string) (check, error) {
	exists := map[string]bool{}
	err := s.each(ctx, collection+"/records", "_fields=id", func(id string, _ canon.Value) { exists[id] = true })
	if refusedWith(err, http.StatusNotFound) {
		err = nil
	}
	return func(_ string, record canon.Value) string {
		v, ok := record.Get(field)
		if id, _ := v.String(); !ok || v.Kind() == canon.Null || exists[id] {
			return ""
		}
		return fmt.Sprintf("refs.%s: there is no record %s", field, []byte(v))
	}, err
}

// namedInRule finds the literal names in member() and get().
var namedInRule = regexp.MustCompile(`\b(member|get)\('([\w-]+)'[,)]`)

// doubts returns lines about what is valid in the data of an object, but is probably a mistake.
func (m *Model) doubts(data canon.Value) (lines []string) {
	for _, key := range []string{"rules", "defaults", "unique", "refs", "expires", "indexes"} {
		if _, misplaced := data.Get(key); misplaced {
			lines = append(lines, fmt.Sprintf("! data.%s has no effect: the server reads data.quinto.%[1]s", key))
		}
	}
	refs, _ := data.GetPath("quinto", "refs")
	for field, ref := range refs.Each {
		to, _ := ref.Members()["to"].String()
		if _, known := m.Collections[to]; !known {
			lines = append(lines, fmt.Sprintf("! refs.%s names '%s', which is not in the model", field, to))
		}
	}
	rules, _ := data.GetPath("quinto", "rules")
	for _, call := range namedInRule.FindAllStringSubmatch(string(rules), -1) {
		if _, isCollection := m.Collections[call[2]]; call[1] == "get" && !isCollection || call[1] == "member" && !slices.Contains(m.Groups, call[2]) {
			lines = append(lines, fmt.Sprintf("! %s() names '%s', which is not in the model", call[1], call[2]))
		}
	}
	return lines
}
