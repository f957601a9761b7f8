package fsm

import "slices"

// FrozenList has a system row for each frozen bucket, under the id of the bucket. Apply changes no
// object in such a bucket, so what was decided just before the freeze cannot arrive after it.
const FrozenList Path = "/cells/all/frozen"

// frozenBy returns the row of FrozenList that forbids one of ops, or "". The list must not be empty.
func frozenBy(ops []Op, exists func(row Path) (bool, error)) (Path, error) {
	// The operator can delete the bucket, and the purge of an earlier erasure changes nothing that is shown.
	if slices.ContainsFunc(ops, func(op Op) bool {
		return op.Type == OpPutSystemRow && op.Path.List() == FrozenList || op.Type == OpErase && op.Revision != 0
	}) {
		return "", nil
	}
	for i := range ops {
		switch ops[i].Type {
		case OpPut, OpPutTombstone, OpDelete, OpDeleteTree, OpDropTombstone:
		default:
			continue
		}
		bucket, _ := Scopes(ops[i].Path)
		if bucket == "" {
			continue
		}
		if found, err := exists(FrozenList.Child(bucket.ID())); found || err != nil {
			return FrozenList.Child(bucket.ID()), err
		}
	}
	return "", nil
}

// CheckFrozen returns a *Frozen if one of ops changes a frozen bucket. Other errors are those of the store.
func (v *View) CheckFrozen(ops []Op) error {
	if l, err := v.List(FrozenList); err != nil || l.Count == 0 {
		return err
	}
	row, err := frozenBy(ops, func(row Path) (bool, error) {
		at, err := v.index(row)
		return at.Revision != 0, err
	})
	if err == nil && row != "" {
		err = &Frozen{Bucket: row.ID()}
	}
	return err
}

// frozen returns the conflict of a transaction that changes a frozen bucket, or nil.
func (a *applier) frozen(t *Txn) (*Compare, error) {
	if l, err := a.list(FrozenList); err != nil || l.Count == 0 {
		return nil, err
	}
	row, err := frozenBy(t.Ops, func(row Path) (bool, error) {
		at, err := a.index(row)
		return at.Revision != 0, err
	})
	if err != nil || row == "" {
		return nil, err
	}
	return &Compare{Kind: CompareObject, Key: string(row)}, nil
}
