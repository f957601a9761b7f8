package links

import (
	"errors"

	"quinto/fsm"
)

const (
	// SweepRows bounds the rows and lists that one step of a Sweep looks at.
	SweepRows = 500
	// foldFrom is the length at which a ledger is folded.
	foldFrom = 16
)

// Sweep is one pass over the rows, in steps. It unlinks files that are Abandoned, and folds ledgers.
type Sweep struct {
	// Rules say which files stay at their locations.
	Rules *Rules
	// Thorough looks at each file, and so finds those of records that were deleted while attachments
	// were off. Otherwise the pass leaves a collection at its first file that is Attached, because
	// those of a deleted tree are older.
	Thorough bool

	list  fsm.Path      // where to go on
	after fsm.Timestamp // in that list
	left  int           // of SweepRows, in this step
}

// Step returns the next transaction, without its time. It may have no operations. If it conflicts,
// the next pass makes up for it. v has to be new.
func (s *Sweep) Step(v *fsm.View) (t fsm.Txn, more bool, err error) {
	var abandoned []fsm.Path
	var ledgers [][]fsm.Path
	var failed error
	s.left = SweepRows
	err = v.ListsFrom(max(s.list, Root+"/"), func(list fsm.Path, l fsm.ListInfo) bool {
		if !list.Under(Root) {
			return false
		}
		if list != s.list {
			s.list, s.after = list, 0
		}
		switch s.left--; {
		case s.left < foldFrom:
			s.left = 0
		case list.ID() == recordsList && l.Count > 0:
			abandoned, failed = s.appendAbandoned(abandoned, v)
		case list.List() == usage && l.Count >= foldFrom:
			var rows []fsm.Path
			rows, failed = s.oldest(v)
			ledgers = append(ledgers, rows)
		}
		return failed == nil && s.left > 0
	})
	if err = errors.Join(err, failed); err != nil {
		return t, false, err
	}
	t, err = s.transaction(v, abandoned, ledgers)
	return t, s.left == 0, err
}

// appendAbandoned appends the records of the present list whose files are Abandoned.
func (s *Sweep) appendAbandoned(records []fsm.Path, v *fsm.View) (_ []fsm.Path, err error) {
	var failed error
	s.after, err = scan(v, s.list, s.after, func(row *Row) bool {
		var state State
		if state, failed = row.State(v); state == Abandoned {
			records = append(records, row.Record)
		}
		s.left--
		return failed == nil && s.left > 0 && (s.Thorough || state == Abandoned)
	})
	return records, errors.Join(err, failed)
}

// oldest returns the first rows of the present list, which is a ledger.
func (s *Sweep) oldest(v *fsm.View) (rows []fsm.Path, err error) {
	total, err := v.Get(s.list.Child(totalID))
	if err != nil {
		return nil, err
	}
	err = v.Scan(s.list, fsm.ScanOptions{Start: &fsm.Position{LastModified: total.LastModified}, Borrow: true}, func(o *fsm.Object) bool {
		rows = append(rows, o.Path)
		s.left--
		return s.left > 0
	})
	return rows, err
}

// transaction reads again the rows that it changes, so that only these are compared.
func (s *Sweep) transaction(v *fsm.View, abandoned []fsm.Path, ledgers [][]fsm.Path) (fsm.Txn, error) {
	v.Record()
	var c Change
	copies := s.Rules.CopiesIn(v)
	for _, record := range abandoned {
		row, err := Of(v, record)
		if err != nil {
			return fsm.Txn{}, err
		}
		held, err := copies.Hold(row)
		if err != nil {
			return fsm.Txn{}, err
		}
		c.Unlink(row, held || s.Rules.KeepsOld(record))
	}
	for _, rows := range ledgers {
		if err := c.fold(v, rows); err != nil {
			return fsm.Txn{}, err
		}
	}
	return fsm.Txn{Ops: c.Ops(), Compares: v.Reads()}, nil
}

// fold replaces the first rows of a ledger by their total. It takes the time of the last of them, and
// so stays before the rows that are added meanwhile.
func (c *Change) fold(v *fsm.View, rows []fsm.Path) error {
	var sum int64
	var last fsm.Object
	for _, p := range rows {
		var err error
		if last, err = v.Get(p); err != nil {
			return err
		}
		sum += amount(&last)
		c.drop(p)
	}
	op := putAmount(last.Path.List().Child(totalID), sum)
	op.LastModified, op.HasTime, op.Exact = last.LastModified, true, true
	c.puts = append(c.puts, op)
	return nil
}
