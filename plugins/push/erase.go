package push

import (
	"errors"
	"slices"

	"quinto/fsm"
)

// erased reports whether the record of a notice was erased, so that its message must not be sent.
func (n *notice) erased(r fsm.Reader) bool {
	_, err := r.Version(n.Record, n.Revision)
	return errors.Is(err, fsm.ErrErased)
}

// Copies implements plugins.Eraser: messages can have fields of records.
func (p *Push) Copies(list fsm.Path) bool { return allNews.Has(list) }

// Erase implements plugins.Eraser.
func (p *Push) Erase(r fsm.Reader, row *fsm.Object) ([]fsm.Op, error) {
	n, err := allNews.Decode(row)
	if err != nil {
		return nil, err
	}
	had := len(n.Notices)
	n.Notices = slices.DeleteFunc(n.Notices, func(one notice) bool { return one.erased(r) })
	switch len(n.Notices) {
	case had:
		return nil, nil
	case 0:
		return []fsm.Op{allNews.Delete(row.Path)}, nil
	}
	op, err := allNews.Put(row.Path, n)
	return []fsm.Op{op}, err
}
