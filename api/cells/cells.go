// Package cells has what a bucket needs to move from one cluster to another: the freeze, and the notes by
// which clients go on with their copies afterwards (docs/adr/0054-replicas-and-cells.md). Its API is not
// stable.
package cells

import (
	"errors"
	"fmt"
	"strings"

	"quinto/fsm"
	"quinto/plugins"
	"quinto/plugins/kit/reserved"
)

// maxOthers limits the other cells that clients are told of. The newest count.
const maxOthers = 32

// Freeze says how a bucket is frozen.
type Freeze struct {
	Bucket string `json:"bucket"`
	// Deleted says that it lives elsewhere now. Reads are refused too, or clients would drop their copies.
	Deleted bool `json:"deleted,omitempty"`
}

// departure says that a bucket has not changed in some history after a revision.
type departure struct {
	Revision fsm.Revision `json:"revision"`
}

var (
	freezes = plugins.NewTable[Freeze](plugins.TableOptions{Path: fsm.FrozenList})
	// departures travel with their bucket. An id is the fingerprint of the history.
	departures = plugins.NewTable[departure](plugins.TableOptions{Path: "/buckets/*/departures", Export: true})
	// others has the ids of all departures that were imported.
	others = plugins.NewTable[struct{}](plugins.TableOptions{Path: "/cells/all/others"})
)

// Begin returns the operations that freeze a bucket, or delete a frozen one. NoteDeparture has to follow.
// Errors say why that cannot be done, or are those of v.
func (f Freeze) Begin(v *fsm.View, history string) ([]fsm.Op, error) {
	o, err := v.Get("/buckets/" + fsm.Path(f.Bucket))
	now, frozen, failed := Of(v, f.Bucket)
	switch err = errors.Join(err, failed); {
	case err != nil, frozen && now == f:
		return nil, err
	case !o.Exists() || strings.Contains(f.Bucket, "/"):
		return nil, fmt.Errorf("there is no bucket %q", f.Bucket)
	case f.Deleted && !frozen:
		return nil, fmt.Errorf("the bucket %q is not frozen: freeze and move it first", f.Bucket)
	}
	op, err := freezes.Put(fsm.FrozenList.Child(f.Bucket), f)
	if f.Deleted {
		return []fsm.Op{op, reserved.Reserve(o.Path, o.ACL.Map()["write"]), {Type: fsm.OpDeleteTree, Path: o.Path}}, err
	}
	left := departures.DeleteIn(departures.List(f.Bucket), history) // it may have left before
	return []fsm.Op{op, left}, errors.Join(err, plugins.CheckAtRest(v, f.Bucket))
}

// NoteDeparture returns the operations that note in a frozen bucket where its history ends.
func (f Freeze) NoteDeparture(v *fsm.View, history string) ([]fsm.Op, error) {
	row, err := v.Get(fsm.FrozenList.Child(f.Bucket))
	at := departures.List(f.Bucket).Child(history)
	_, noted, failed := departures.Get(v, at)
	if err = errors.Join(err, failed); err != nil || noted || f.Deleted || !row.Exists() {
		return nil, err
	}
	op, err := departures.Put(at, departure{row.Revision})
	return []fsm.Op{op}, err
}

// End returns the operations that undo Begin and NoteDeparture. Errors say that the bucket is not frozen,
// or are those of v.
func (f Freeze) End(v *fsm.View, history string) ([]fsm.Op, error) {
	if _, found, err := Of(v, f.Bucket); !found {
		return nil, errors.Join(err, fmt.Errorf("the bucket %q is not frozen", f.Bucket))
	}
	return []fsm.Op{freezes.DeleteIn(fsm.FrozenList, f.Bucket), departures.DeleteIn(departures.List(f.Bucket), history)}, nil
}

// All returns the frozen buckets. Errors are those of v.
func All(v *fsm.View) (all []Freeze, err error) {
	err = freezes.Scan(v, fsm.FrozenList, func(_ fsm.Path, f Freeze) bool {
		all = append(all, f)
		return true
	})
	return all, err
}

// Of returns how the bucket with an id is frozen, if it is. Errors are those of v.
func Of(v *fsm.View, bucket string) (f Freeze, found bool, err error) {
	if l, err := v.List(fsm.FrozenList); err != nil || l.Count == 0 {
		return f, false, err
	}
	return freezes.Get(v, fsm.FrozenList.Child(bucket))
}

// BucketOf returns the id of the bucket that a path is in, or "".
func BucketOf(p fsm.Path) string {
	rest, ok := strings.CutPrefix(string(p), "/buckets/")
	if !ok {
		return ""
	}
	id, _, _ := strings.Cut(rest, "/")
	return id
}

// CheckRead returns a *fsm.Frozen if a path is in a bucket that has moved. Other errors are those of v.
func CheckRead(v *fsm.View, p fsm.Path) error {
	f, _, err := Of(v, BucketOf(p))
	if f.Deleted {
		return &fsm.Frozen{Bucket: f.Bucket}
	}
	return err
}

// Arrivals returns the operations that an import has to add to its own.
func Arrivals(ops []fsm.Op) (more []fsm.Op) {
	for i := range ops {
		if op := &ops[i]; op.Type == fsm.OpPutSystemRow && departures.Has(op.Path.List()) {
			more = append(more, others.PutEmpty(others.List().Child(op.Path.ID())))
		}
	}
	return more
}

// Others returns the fingerprints of the histories from which buckets have moved here. Errors are those
// of v.
func Others(v *fsm.View) (histories []string, err error) {
	if l, err := v.List(others.List()); err != nil || l.Count == 0 {
		return nil, err
	}
	err = v.Scan(others.List(), fsm.ScanOptions{Reverse: true}, func(o *fsm.Object) bool {
		histories = append(histories, o.Path.ID())
		return len(histories) < maxOthers
	})
	return histories, err
}

// MayHaveWritten reports whether a request can have written an object in another cell, whose
// Idempotency-Keys are not known here. It was first sent when that history was at since. Errors are those
// of v.
func MayHaveWritten(v *fsm.View, o *fsm.Object, history string, since fsm.Revision) (bool, error) {
	var left *departure
	var newest string
	err := departures.Scan(v, departures.List(BucketOf(o.Path)), func(at fsm.Path, d departure) bool {
		if newest = at.ID(); newest == history {
			left = &d
		}
		return true
	})
	switch {
	case err != nil || left == nil:
		return false, err
	case newest != history: // it may have arrived in a cell in between
		return true, nil
	}
	// In the export of a frozen bucket, the version of an object is its revision. A write here removes it.
	return since < left.Revision && (o.Origin.Version == 0 || fsm.Revision(o.Origin.Version) > since), nil
}
