package plan

import (
	"quinto/api/protocol/reply"
	"quinto/fsm"
	"quinto/fsm/canon"
)

// Some kinds have hidden fields: they are stored, and no answer shows them.

// Visible returns an object without its hidden fields.
func (p *Planner) Visible(o fsm.Object) fsm.Object {
	if !p.hasHidden || o.Data == nil {
		return o
	}
	if rt, ok := p.table.Route(string(o.Path)); ok {
		for _, field := range rt.Kind.Hidden {
			o.Data = canon.Delete(o.Data, field)
		}
	}
	return o
}

// visibleSource is a source of objects without their hidden fields.
type visibleSource struct {
	reply.Source
	p *Planner
}

// Made implements reply.Source.
func (s visibleSource) Made(op int) (fsm.Object, error) {
	o, err := s.Source.Made(op)
	return s.p.Visible(o), err
}

// Version implements reply.Source.
func (s visibleSource) Version(p fsm.Path, r fsm.Revision) (fsm.Object, error) {
	o, err := s.Source.Version(p, r)
	return s.p.Visible(o), err
}

// restoreHidden puts back the hidden fields, which a JSON patch does not see.
func (w *write) restoreHidden(data canon.Value) canon.Value {
	for _, field := range w.Kind.Hidden {
		if _, set := data.Get(field); set {
			continue
		}
		if stored, ok := canon.Value(w.current.Data).Get(field); ok {
			data = canon.Set(data, field, stored)
		}
	}
	return data
}
