package constraints

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"quinto/fsm"
	"quinto/fsm/canon"
	"quinto/plugins"
	"quinto/plugins/kit/defaults"
	"quinto/plugins/kit/expr"
)

// counters has what a request adds to its targets. Each is written once.
type counters map[fsm.Path]*additions

type additions struct {
	by      *index             // a reference to the target, for messages
	amounts map[string]float64 // by field
}

// count takes back what a record has added to its target, and adds what it does now. An import brings
// targets that are counted already.
func (s *counters) count(tx plugins.Tx, c *plugins.Change, x *index, old, now canon.Value) error {
	if len(x.Add) == 0 || c.Cause == plugins.ByImport || x.replaced(c) || bytes.Equal(old, now) {
		return nil
	}
	if was := x.key(old); was != "" {
		// If its target is deleted, a new record with that id has not counted it.
		orphan, err := referrer{x, c.Path.Parent()}.release(was).pending(tx)
		if err != nil || orphan && was == x.key(now) {
			return err
		}
		if !orphan {
			err = s.add(c, x, old, -1)
		}
		if err != nil && !expr.IsError(err) { // such a record is from before the declaration
			return err
		}
	}
	err := s.add(c, x, now, 1)
	if !expr.IsError(err) {
		return err
	}
	if c.Forced() {
		return nil
	}
	return invalidField(x.Fields[0], fmt.Sprintf("An amount in %s.add has failed: %s.", x.Name, err))
}

func (s *counters) add(c *plugins.Change, x *index, data canon.Value, sign float64) (failed error) {
	target := x.target(c.Path.Parent(), data)
	if target == "" {
		return nil
	}
	if *s == nil {
		*s = counters{}
	}
	if (*s)[target] == nil {
		(*s)[target] = &additions{x, map[string]float64{}}
	}
	data, err := defaults.Of(c.View, c.Path, data)
	if err != nil {
		return err
	}
	scope := &expr.Scope{Change: c, New: data}
	for _, field := range slices.Sorted(maps.Keys(x.Add)) {
		amount, err := amountOf(scope, x.Add[field])
		if err != nil && !expr.IsError(err) {
			return err
		}
		(*s)[target].amounts[field] = canon.Sum((*s)[target].amounts[field], sign*amount)
		failed = cmp.Or(failed, err)
	}
	return failed
}

func amountOf(scope *expr.Scope, source string) (float64, error) {
	p, err := expr.Compile(source, scope.Change.Work)
	if err != nil {
		return 0, err
	}
	result, err := scope.Eval(p)
	amount, ok := result.Float()
	if !ok || max(amount, -amount) > canon.MaxExact {
		return 0, cmp.Or[error](err, expr.Error("the result is not a number within 2^53"))
	}
	return amount, nil
}

// apply writes the targets. c is one of the changes.
func (s *counters) apply(tx plugins.Tx, c *plugins.Change) error {
	for _, target := range slices.Sorted(maps.Keys(*s)) {
		a := (*s)[target]
		err := a.apply(tx, target)
		switch refused := errors.Is(err, plugins.ErrRefused); {
		case err == nil, c.Forced() && (refused || errors.Is(err, fsm.ErrTooLarge)):
			continue
		case !refused:
			return err
		}
		message := fmt.Sprintf("The record in '%s' cannot take this amount.", a.by.To)
		may, failed := c.May("read", target)
		if reason, ok := errors.AsType[*plugins.Error](err); ok && (may || c.Trial) {
			message += " " + reason.Message
		}
		details, err := json.Marshal(map[string]string{"constraint": a.by.Name, "field": a.by.Fields[0]})
		return cmp.Or[error](failed, err, &plugins.Error{Status: http.StatusBadRequest, Message: message, Details: details})
	}
	return nil
}

func (a *additions) apply(tx plugins.Tx, at fsm.Path) error {
	if maps.DeleteFunc(a.amounts, func(_ string, amount float64) bool { return amount == 0 }); len(a.amounts) == 0 {
		return nil
	}
	target, err := tx.Get(at)
	if err != nil || !target.Exists() {
		return err
	}
	data := canon.Value(target.Data)
	filled, err := defaults.Of(tx, at, target.Data)
	if err != nil {
		return err
	}
	for _, field := range slices.Sorted(maps.Keys(a.amounts)) {
		sums, ok := canon.Add(filled, field, a.amounts[field])
		if !ok {
			return errors.Join(plugins.ErrRefused, invalidField(a.by.Fields[0], fmt.Sprintf("Its field '%s' is not a number, or would be beyond 2^53.", field)))
		}
		sum, _ := sums.Get(field)
		data = canon.Set(data, field, sum)
	}
	return tx.Update(&target, data)
}
