package rules

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	lru "github.com/hashicorp/golang-lru/v2"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/defaults"
	"quinto/plugins/kit/expr"
)

// Limits of the rules of one collection.
const (
	MaxSet          = 16
	MaxChecks       = 32
	MaxMessageBytes = 500
)

// rule is one expression of a declaration.
type rule struct {
	*expr.Program
	name    string   // "set.author", "check.0" or "read"
	field   string   // that it sets
	on      []string // the actions that it checks; nil: all
	message string   // of a refusal; can be empty
}

// ruleSet is data.quinto.rules.
type ruleSet struct {
	set, check []rule
	read       []rule // at most one
}

func (s *ruleSet) all() []rule { return slices.Concat(s.set, s.check, s.read) }

func (s *ruleSet) readsOthers() bool {
	return slices.ContainsFunc(s.all(), func(r rule) bool { return r.Uses("get") })
}

const cachedRuleSets = 32

var parsed, _ = lru.New[string, *ruleSet](cachedRuleSets) // only fails without a size

// parse reads a declaration, mostly from a cache. The error is a *plugins.Error, or that of work.
func parse(v canon.Value, work *fsm.Work) (s *ruleSet, err error) {
	s, ok := parsed.Get(string(v))
	if !ok {
		if s, err = parseAnew(v, work); err == nil {
			parsed.Add(string(v), s)
		}
	}
	return s, err
}

func parseAnew(v canon.Value, work *fsm.Work) (*ruleSet, error) {
	s, parts := &ruleSet{}, v.Members()
	err := cmp.Or(plugins.CheckDeclaration("rules", v, 3, "set", "check", "read"), plugins.CheckDeclaration("rules.set", parts["set"], MaxSet))
	if err != nil {
		return nil, err
	}
	for field, source := range parts["set"].Each {
		p, err := expr.Declared("rules.set."+field, source, work)
		if err = cmp.Or(plugins.CheckDeclaredField("rules.set."+field, field), err); err != nil {
			return nil, err
		}
		s.set = append(s.set, rule{Program: p, name: "set." + field, field: field})
	}
	if checks := parts["check"]; checks != nil && (checks.Kind() != canon.Array || checks.Len() > MaxChecks) {
		return nil, plugins.InvalidDeclaration("rules.check", fmt.Sprintf("A list of up to %d checks is needed.", MaxChecks))
	}
	for check := range parts["check"].Elements {
		r, err := parseCheck(fmt.Sprint("check.", len(s.check)), check, work)
		if err != nil {
			return nil, err
		}
		s.check = append(s.check, r)
	}
	if parts["read"] != nil {
		s.read = []rule{{name: "read"}}
		s.read[0].Program, err = expr.Declared("rules.read", parts["read"], work, "list")
	}
	return s, err
}

func parseCheck(name string, v canon.Value, work *fsm.Work) (r rule, err error) {
	place, parts := "rules."+name, v.Members()
	if err := plugins.CheckDeclaration(place, v, 3, "on", "if", "else"); err != nil {
		return r, err
	}
	for e := range parts["on"].Elements {
		action, _ := e.String()
		r.on = append(r.on, action)
	}
	actions := []string{"create", "update", "delete"}
	unknown := func(action string) bool { return !slices.Contains(actions, action) }
	if parts["on"] != nil && (r.on == nil || len(r.on) > len(actions) || slices.ContainsFunc(r.on, unknown)) {
		return r, plugins.InvalidDeclaration(place+".on", "A list of create, update and delete is needed, or some of them.")
	}
	var isText bool
	if r.message, isText = parts["else"].String(); parts["else"] != nil && (!isText || len(r.message) > MaxMessageBytes) {
		return r, plugins.InvalidDeclaration(place+".else", fmt.Sprintf("A text of up to %d bytes is needed.", MaxMessageBytes))
	}
	r.name = name
	r.Program, err = expr.Declared(place+".if", parts["if"], work, "bool")
	return r, err
}

// checkDeclarations checks what a change of a collection declares anew.
func checkDeclarations(c *plugins.Change) error {
	if v := plugins.Declaration(c.New, defaults.Key); v != nil && v.Kind() != canon.Bool {
		return plugins.InvalidDeclaration(defaults.Key, "The value should be true or false.")
	}
	v := plugins.Declaration(c.New, rulesKey)
	if v == nil || canon.Equal(v, plugins.Declaration(c.Old, rulesKey)) {
		return nil
	}
	s, err := parse(v, c.Work)
	if err != nil {
		return err
	}
	if s.readsOthers() {
		if may, err := c.May("write", c.Path.Parent()); !may {
			return cmp.Or[error](err, &plugins.Error{Status: http.StatusForbidden,
				Message: "get() can read the whole bucket, so only a writer of the bucket can change rules that use it."})
		}
	}
	return nil
}
