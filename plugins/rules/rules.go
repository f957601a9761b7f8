// Package rules lets a collection say what a write of its records must be like: data.quinto.rules sets
// fields, checks changes and names readers, and data.quinto.defaults fills in those of the schema. See
// docs/reference/rules.md. Its API is not stable.
package rules

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/defaults"
	"quinto/plugins/kit/expr"
)

// Name is the name of the module. It is always on, so that no mistake in the settings ends the rules.
const Name = "quinto.rules"

// rulesKey is the key in data.quinto.
const rulesKey = "rules"

// MaxReaders bounds the principals that the rule "read" can name.
const MaxReaders = 1000

func init() {
	plugins.Register(plugins.Module{Name: Name, New: func() any { return plugin{} }, Auto: func(*plugins.Settings) bool { return true }})
}

type plugin struct{}

var _ plugins.DeclarationReader = plugin{}

// DeclarationKeys implements plugins.DeclarationReader.
func (plugin) DeclarationKeys(kind string) []string {
	if kind != "collection" {
		return nil
	}
	return []string{rulesKey, defaults.Key}
}

// Enforcers implements plugins.DeclarationReader. The trigger has no keys, because it needs no records.
func (p plugin) Enforcers() []plugins.Enforcer {
	return []plugins.Enforcer{{Keys: p.DeclarationKeys("collection"), Mutate: mutate, Validate: validate}, {AfterWrite: keepNames}}
}

// declared is what one version of a collection declares.
type declared struct {
	*ruleSet
	path     fsm.Path
	revision fsm.Revision
	stamped  bool        // the server sets the field "schema" of its records
	schema   canon.Value // with the defaults; nil: they are off
}

// declaredFor returns the declarations for a record. They are read once for a batch.
func declaredFor(c *plugins.Change) (*declared, error) {
	collection, err := c.View.Get(c.Path.Parent())
	if d, ok := c.Memo[Name].(*declared); err != nil || ok && d.path == collection.Path && d.revision == collection.Revision {
		return d, err
	}
	d := &declared{path: collection.Path, revision: collection.Revision, schema: defaults.Schema(collection.Data)}
	_, d.stamped = canon.Value(collection.Data).Get("schema")
	d.ruleSet, err = parse(plugins.Declaration(&collection, rulesKey), c.Work)
	if wrong, imported := errors.AsType[*plugins.Error](err); imported {
		if d.ruleSet = (&ruleSet{}); exempt(c) {
			return d, nil
		}
		err = &plugins.Error{Status: http.StatusForbidden, Message: "The collection has a mistake in " + wrong.Name + "."}
	}
	if err == nil {
		c.Memo[Name] = d
	}
	return d, err
}

// exempt reports whether "set" and "check" leave a change alone.
func exempt(c *plugins.Change) bool { return c.Cause != plugins.ByRequest || c.IsAdmin() }

// firstTime is the key of the time at which a request was first decided.
type firstTime struct{}

// scope returns what the rules see of a change.
func (d *declared) scope(ctx context.Context, c *plugins.Change) *expr.Scope {
	s := &expr.Scope{Change: c, Now: c.Now}
	// A gatekeeper would not recognize a record that has another time in each decision.
	if first, ok := plugins.Recall(ctx, firstTime{}); ok {
		s.Now = first.(fsm.Timestamp)
	} else {
		plugins.Remember(ctx, firstTime{}, c.Now)
	}
	if c.Old != nil {
		s.Old = d.seen(c.Old.Data)
	}
	if c.New != nil {
		s.New = d.seen(c.New.Data)
	}
	return s
}

// seen returns a record as rules see it. What the server fills in is no change of the sender.
func (d *declared) seen(data canon.Value) canon.Value {
	if d.stamped {
		data = canon.Delete(data, "schema")
	}
	return defaults.Fill(d.schema, data)
}

func saysDeleted(data canon.Value) bool {
	v, has := data.Get("deleted")
	return has && !slices.Contains([]string{"false", "null", "0", `""`}, string(v))
}

// mutate fills in defaults and runs "set". All its rules see the same record, because the members of a
// JSON object have no order.
func mutate(ctx context.Context, c *plugins.Change) error {
	d, err := declaredFor(c)
	if err != nil {
		return err
	}
	if c.New.Data = defaults.Fill(d.schema, c.New.Data); len(d.set) == 0 || exempt(c) {
		return nil
	}
	s := d.scope(ctx, c)
	for i := range d.set {
		value, err := s.Eval(d.set[i].Program)
		if err != nil {
			return d.refusal(c, &d.set[i], err)
		}
		c.New.Data = canon.Set(c.New.Data, d.set[i].field, value)
	}
	return nil
}

// validate runs "check" and "read".
func validate(ctx context.Context, c *plugins.Change) error {
	switch c.Kind {
	case "group":
		return checkName(c)
	case "collection":
		return cmp.Or(checkName(c), checkDeclarations(c))
	}
	d, err := declaredFor(c)
	if err != nil {
		return err
	}
	s, bound := d.scope(ctx, c), !exempt(c)
	feignsTombstone := saysDeleted(s.New) && !saysDeleted(s.Old)
	for i := range d.check {
		r := &d.check[i]
		if bound && (r.on == nil || slices.Contains(r.on, "delete")) && feignsTombstone {
			return &plugins.Error{Status: http.StatusBadRequest, Location: "body", Name: "data.deleted", Message: "Kinto's clients would take this for a deletion."}
		}
		if !bound || r.on != nil && !slices.Contains(r.on, c.Action.String()) {
			continue
		}
		result, err := s.Eval(r.Program)
		holds, isBool := result.Bool()
		if err == nil && !isBool {
			err = expr.Error("the result is neither true nor false")
		}
		if !holds {
			return d.refusal(c, r, err)
		}
	}
	// The readers also follow what an administrator writes, unless they depend on who writes.
	if d.read == nil || c.New == nil || !bound && (c.Shares || d.read[0].Uses("user", "member")) {
		return nil
	}
	readers, err := readersBy(&d.read[0], s)
	if err == nil || !bound && expr.IsError(err) { // then it has none
		err = setReaders(c, readers)
	}
	if err != nil {
		return d.refusal(c, &d.read[0], err)
	}
	return nil
}

// readersBy returns the principals that the rule "read" names, sorted.
func readersBy(r *rule, s *expr.Scope) (readers []string, _ error) {
	result, err := s.Eval(r.Program)
	if err != nil || result.Kind() != canon.Array || result.Len() > MaxReaders {
		return nil, cmp.Or[error](err, expr.Error(fmt.Sprintf("the result is not a list of up to %d principals", MaxReaders)))
	}
	bucket, _ := fsm.Scopes(s.Change.Path)
	for e := range result.Elements {
		text, isText := e.String()
		name, literal := strings.CutPrefix(text, expr.LiteralMark)
		if group, ok := strings.CutPrefix(name, "@"); ok {
			name = string(bucket.Child("groups").Child(group))
		}
		public := strings.HasPrefix(name, "system.") || strings.HasPrefix(name, "/") && !fsm.Path(name).Under(bucket)
		switch {
		case e.Kind() == canon.Null || isText && name == "":
			continue
		case !isText || len(name) > fsm.MaxNameBytes || strings.Contains(name, "\x00"):
			return nil, expr.Error("the list has something that is no principal")
		case public && !literal: // or whoever can set a field could publish the record
			return nil, expr.Error("only a literal in its list can name " + name)
		}
		readers = append(readers, name)
	}
	return slices.Compact(slices.Sorted(slices.Values(readers))), nil
}

// setReaders replaces the permission "read" of the new record.
func setReaders(c *plugins.Change, readers []string) error {
	acl, before := c.New.ACL.Map(), map[string][]string{}
	if c.Old != nil {
		before = c.Old.ACL.Map()
	}
	among := func(sorted []string, p string) bool { _, found := slices.BinarySearch(sorted, p); return found }
	for name, principals := range acl { // a writer reads too
		if c.Shares && slices.ContainsFunc(principals, func(p string) bool { return p != c.UserID && !among(before[name], p) && !among(readers, p) }) {
			return expr.Error("it names the readers, so a request cannot add others")
		}
	}
	if c.Forced() { // no quota can refuse it, so it must not grow
		readers = slices.DeleteFunc(readers, func(p string) bool { return !among(before["read"], p) })
	}
	acl["read"] = readers
	c.New.ACL = fsm.NewACL(acl)
	return nil
}

// refusal returns the answer for a rule that is false, or that has failed with err.
func (d *declared) refusal(c *plugins.Change, r *rule, err error) error {
	if err != nil && !expr.IsError(err) {
		return err
	}
	details := map[string]string{"rule": r.name}
	message := fmt.Sprintf("The rule %s does not allow this.", r.name)
	if err != nil {
		owns, _ := c.May("write", d.path.Parent()) // if that is not known, the reason is hidden
		if details["error"] = err.Error(); d.readsOthers() && !owns && !c.Trial && !errors.Is(err, expr.ErrCost) && !errors.Is(err, expr.ErrGets) {
			details["error"] = "the reason is hidden, because the rules read other records"
		}
		message = fmt.Sprintf("The rule %s has failed: %s.", r.name, details["error"])
	}
	text, err := json.Marshal(details)
	return cmp.Or[error](err, &plugins.Error{Status: http.StatusForbidden, Message: cmp.Or(r.message, message), Details: text})
}
