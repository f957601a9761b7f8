package rules

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"

	"quinto/fsm"
	"quinto/plugins"
)

// A rule trusts the groups and collections that it names. So only a writer of the bucket can create one
// with such a name, whoever else has the right to create them, now or later.

// names has a row for each collection whose rules name any: their ids, by kind.
var names = plugins.NewTable[map[string][]string](plugins.TableOptions{Path: "/buckets/*/rules"})

// keepNames is the trigger that keeps these rows.
func keepNames(_ context.Context, tx plugins.Tx, changes []*plugins.Change) (err error) {
	for i := 0; err == nil && i < len(changes) && changes[i].Kind == "collection"; i++ {
		err = noteNames(tx, changes[i])
	}
	return err
}

func noteNames(tx plugins.Tx, c *plugins.Change) error {
	s, err := parse(plugins.Declaration(c.New, rulesKey), c.Work)
	if errors.As(err, new(*plugins.Error)) { // imported rules with a mistake allow nothing
		s, err = &ruleSet{}, nil
	}
	at := names.List(c.Path.Parent().ID()).Child(c.Path.ID())
	_, had, failed := names.Get(tx, at)
	if err = cmp.Or(err, failed); err != nil {
		return err
	}
	var groups, collections []string
	for _, r := range s.all() {
		groups, collections = append(groups, r.Groups...), append(collections, r.Collections...)
	}
	op := names.Delete(at)
	if len(groups)+len(collections) > 0 {
		op, err = names.Put(at, map[string][]string{"group": groups, "collection": collections})
	} else if !had {
		return nil
	}
	if err != nil {
		return err
	}
	return tx.Stage(op)
}

// checkName refuses a new group or collection that a rule trusts.
func checkName(c *plugins.Change) error {
	list := names.List(c.Path.Parent().ID())
	if l, err := c.View.List(list); err != nil || l.Count == 0 || c.Old != nil {
		return err
	}
	if may, err := c.May("write", c.Path.Parent()); may || err != nil {
		return err
	}
	var refusal error
	err := names.Scan(c.View, list, func(_ fsm.Path, ids map[string][]string) bool {
		if slices.Contains(ids[c.Kind], c.Path.ID()) {
			refusal = &plugins.Error{Status: http.StatusForbidden, Message: "A rule names this " + c.Kind + ": only a writer of the bucket can create it."}
		}
		return refusal == nil
	})
	return cmp.Or(err, refusal)
}
