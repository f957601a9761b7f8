package constraints

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/expr"
)

// Limits of the declarations of one collection.
const (
	MaxUnique    = 8
	MaxFields    = 4 // of one of them
	MaxRefs      = 8
	MaxCounters  = 4  // of one of them
	MaxReferrers = 32 // collections that refer to it
	MaxNameBytes = 128
	MaxSeconds   = 100 * 365 * 24 * 3600
	maxPathBytes = 1024 // of the collection, so that those of its rows fit
)

var collectionID = regexp.MustCompile(fmt.Sprintf(`^[a-zA-Z0-9][a-zA-Z0-9_-]{0,%d}$`, MaxNameBytes-1))

// parse reads the declarations of a collection, which can be nil. The indexes have no prefixes yet. The
// error is a *plugins.Error, or that of work.
func parse(collection *fsm.Object, work *fsm.Work) (c catalog, err error) {
	unique, refs, expires := plugins.Declaration(collection, uniqueKey), plugins.Declaration(collection, refsKey), plugins.Declaration(collection, expiresKey)
	err = cmp.Or(plugins.CheckDeclaration(uniqueKey, unique, MaxUnique), plugins.CheckDeclaration(refsKey, refs, MaxRefs),
		plugins.CheckDeclaration(expiresKey, expires, 1, "after_seconds"))
	if err != nil {
		return c, err
	}
	for name, fields := range unique.Each {
		x, failed := parseUnique(name, fields)
		c.Indexes, err = append(c.Indexes, x), cmp.Or(err, failed)
	}
	for field, options := range refs.Each {
		x, failed := parseRef(field, options, work)
		c.Indexes, err = append(c.Indexes, x), cmp.Or(err, failed)
	}
	seconds, _ := expires.Get("after_seconds")
	if c.Expires, _ = seconds.Int(); expires != nil && (c.Expires < 1 || c.Expires > MaxSeconds) {
		return c, plugins.InvalidDeclaration("expires.after_seconds", "A whole number of seconds is needed, from 1 to 100 years.")
	}
	for _, x := range c.Indexes {
		if len(x.Name) > MaxNameBytes || len(collection.Path) > maxPathBytes {
			return c, plugins.InvalidDeclaration(x.Name, "This name is too long, or those of the bucket and the collection are.")
		}
	}
	return c, err
}

func parseUnique(name string, fields canon.Value) (index, error) {
	x := index{Name: uniqueKey + "." + name}
	for e := range fields.Elements {
		field, _ := e.String()
		x.Fields = append(x.Fields, field)
	}
	wrong := func(f string) bool { return f == "" || f == "id" || f == "last_modified" || len(f) > MaxNameBytes }
	if x.Fields == nil || len(x.Fields) > MaxFields || slices.ContainsFunc(x.Fields, wrong) {
		return x, plugins.InvalidDeclaration(x.Name, fmt.Sprintf("A list of 1 to %d fields is needed, without id and last_modified.", MaxFields))
	}
	return x, nil
}

func parseRef(field string, v canon.Value, work *fsm.Work) (index, error) {
	x, options := index{Name: refsKey + "." + field, Fields: []string{field}, Delete: refuse, Add: map[string]string{}}, v.Members()
	err := cmp.Or(plugins.CheckDeclaredField(x.Name, field), plugins.CheckDeclaration(x.Name, v, 3, "to", "delete", "add"),
		plugins.CheckDeclaration(x.Name+".add", options["add"], MaxCounters))
	if x.To, _ = options["to"].String(); options["delete"] != nil {
		x.Delete, _ = options["delete"].String()
	}
	switch {
	case err != nil:
		return x, err
	case !collectionID.MatchString(x.To):
		return x, plugins.InvalidDeclaration(x.Name+".to", "The id of a collection in this bucket is needed.")
	case x.Delete != refuse && x.Delete != cascade && x.Delete != setNull:
		return x, plugins.InvalidDeclaration(x.Name+".delete", "One of the texts 'refuse', 'cascade' and 'null' is needed.")
	}
	for counter, amount := range options["add"].Each {
		place := x.Name + ".add." + counter
		p, err := expr.Declared(place, amount, work, "int", "double")
		if err = cmp.Or(plugins.CheckDeclaredField(place, counter), err); err != nil {
			return x, err
		}
		if p.Uses("user", "old", "now", "changed", "shares", "member", "get") {
			return x, plugins.InvalidDeclaration(place, "An amount can only depend on new, because it is computed again when it is taken back.")
		}
		x.Add[counter], _ = amount.String()
	}
	return x, nil
}
