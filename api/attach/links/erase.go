package links

import (
	"quinto/fsm"
)

// wroteAlone returns the permissions by which an erasure finds what a user has sent.
func wroteAlone(user string) fsm.ACL { return fsm.NewACL(map[string][]string{"write": {user}}) }

// Erased reports whether an erasure covers the upload: its sender was erased, or the bucket of its
// record. That only counts for a file that is not Attached.
func (row *Row) Erased(r fsm.Reader) (bool, error) {
	if row.Record == "" || !r.Erasing() { // a Piece goes with its Resumable
		return false, nil
	}
	return r.Erased(row.Record, row.revision, wroteAlone(row.User))
}

// Eraser removes the rows of erased users that the deletion of their records has left: old files,
// files of deleted trees, and unfinished uploads. It is a plugins.Eraser.
type Eraser struct {
	Rules *Rules // files that Copies hold stay; can be nil
}

// Copies reports whether a list has such rows.
func (Eraser) Copies(list fsm.Path) bool { return list == Locations || list.List() == resumables }

// Erase returns the operations that remove a row, or none. Errors are those of r, and
// fsm.ErrCorrupt.
func (e Eraser) Erase(r fsm.Reader, o *fsm.Object) ([]fsm.Op, error) {
	row, err := decode(o) // a Resumable has a record and a user too
	if err != nil {
		return nil, err
	}
	if erased, err := row.Erased(r); !erased || err != nil {
		return nil, err
	}
	var c Change
	if o.Path.List() != Locations {
		u, err := load[Resumable](r, o.Path)
		if u != nil {
			c.End(u)
		}
		return c.Ops(), err
	}
	if held, err := e.Rules.CopiesIn(r).Hold(row); held || err != nil {
		return nil, err
	}
	state, err := row.State(r)
	switch state {
	case Kept:
		c.Forget(row)
	case Abandoned:
		c.Unlink(row, false)
	case Attached:
	}
	return c.Ops(), err
}
