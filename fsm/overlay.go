package fsm

import (
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
)

// Overlay puts the operations of one transaction on top of a Reader, so that the later parts of
// a batch are decided on the state that the earlier ones leave. It predicts times with Apply's
// own rule. A plan that reads a predicted time depends on the timestamp of the list. Pins
// returns these lists, which must then be compared (docs/adr/0002-batch-overlay.md).
type Overlay struct {
	base    Reader
	now     Timestamp
	objects map[Path]*Object // a zero Object is a system row that was dropped
	lists   map[Path]ListInfo
	trees   []Path // deleted with everything under them
	flushes int    // number of flushes; after one, base only counts for the times of root lists
	pins    map[Path]struct{}
	made    []*Object // staged objects, in order: the i-th has revision StagedRevision+i
	names   int       // see Names

	recorded map[Revision]bool // staged objects that have an entry in a history

	settings map[string][]byte // replicated settings; nil: deleted
	emptied  []string          // prefixes of settings of base that a flush deleted
}

// StagedRevision is the lowest revision that an Overlay gives out. Those of Apply are all below
// it.
const StagedRevision Revision = 1 << 63

var _ Reader = (*Overlay)(nil)

// NewOverlay returns an overlay on base for a transaction with this Now.
func NewOverlay(base Reader, now Timestamp) *Overlay {
	return &Overlay{base: base, now: now, objects: map[Path]*Object{}, lists: map[Path]ListInfo{}, pins: map[Path]struct{}{}, settings: map[string][]byte{}}
}

// Nested returns an overlay on o, for operations that may be given up. Its Get and List pin nothing in
// o, so no decision may depend on the times that they predict.
func (o *Overlay) Nested() *Overlay { return NewOverlay(unpinned{o}, o.now) }

type unpinned struct{ *Overlay }

// Get implements Reader.
func (u unpinned) Get(p Path) (Object, error) { return u.get(p) }

// List implements Reader.
func (u unpinned) List(p Path) (ListInfo, error) { return u.list(p) }

// Revision returns the revision of the state below.
func (o *Overlay) Revision() Revision { return o.base.Revision() }

// FeatureLevel implements Reader.
func (o *Overlay) FeatureLevel() uint32 { return o.base.FeatureLevel() }

// Pins returns the lists whose predicted timestamps were read, sorted.
func (o *Overlay) Pins() []Path {
	out := make([]Path, 0, len(o.pins))
	for p := range o.pins {
		out = append(out, p)
	}
	slices.Sort(out)
	return out
}

// RequireList implements Reader.
func (o *Overlay) RequireList(list Path) error { return o.base.RequireList(list) }

// Names returns Txn.Names for what was staged.
func (o *Overlay) Names() int { return o.names }

// Stage puts op on top, and returns the predicted new version, or tombstone, of the object that
// it changes. The revision is not predicted: it is one of the Overlay's own, which are above
// all others. Errors are those of the Reader below, and ErrTooManyNames.
func (o *Overlay) Stage(op Op) (Object, error) {
	switch op.Type {
	case OpPut, OpPutSystemRow, OpPutTombstone, OpDelete, OpDeleteTree:
		return o.stageObject(op)
	case OpAppendHistory:
		return o.stageEntry(&op)
	case OpFlush:
		o.flushSettings(op.Members)
		return Object{}, o.stageFlush()
	case OpSetSetting:
		o.settings[op.Name] = op.Value
		return Object{}, nil
	case OpDropSystemRows:
		return Object{}, o.stageDrop(op)
	case OpSetListTimestamp:
		l, err := o.list(op.Path)
		requested := o.now
		if op.HasTime {
			requested = op.LastModified
		}
		if l.Timestamp == 0 || (!op.IfAbsent && requested > l.Timestamp) {
			l.Timestamp = requested
		}
		o.lists[op.Path] = l
		return Object{}, err
	default:
		return Object{}, nil
	}
}

func (o *Overlay) stageObject(op Op) (Object, error) {
	old, err := o.replaced(&op)
	if err != nil {
		return Object{}, err
	}
	put := op.Type == OpPut || op.Type == OpPutSystemRow
	if op.Type == OpPutSystemRow && old.Exists() && old.Of == nil {
		return Object{}, nil
	}
	if !put && op.Type != OpPutTombstone && !old.Exists() {
		return Object{}, nil
	}
	names, err := op.names(&old)
	if err != nil {
		return Object{}, err
	}
	o.names += names
	l, err := o.list(op.Path.List())
	if err != nil {
		return Object{}, err
	}
	n := Object{Path: op.Path, Revision: StagedRevision + Revision(len(o.made)), Deleted: !put}
	if put {
		n.Data, n.ACL, n.Members = op.Data, op.ACL, op.Members
	}
	if op.Type == OpPutSystemRow {
		n.Of, n.Members = &Ref{}, nil
	}
	n.LastModified, l.Timestamp = Bump(l.Timestamp, o.now, op.LastModified, op.HasTime, op.Exact || op.Type == OpPutTombstone)
	l.Revision = n.Revision // not 0, because the list was touched; see flushed
	l.Count += count(put) - count(old.Exists())
	l.Tombstones += count(!put) - count(old.Deleted)
	o.lists[op.Path.List()] = l
	if op.Type == OpDeleteTree {
		o.dropTree(op.Path)
	}
	o.objects[op.Path] = &n
	o.made = append(o.made, &n)
	return n, nil
}

// stageEntry adds an entry to a history.
func (o *Overlay) stageEntry(op *Op) (Object, error) {
	of, list := o.objects[op.Path], HistoryList(op.Path)
	if of == nil || of.Revision == 0 || o.recorded[of.Revision] {
		return Object{}, nil
	}
	l, err := o.list(list)
	n := Object{Revision: StagedRevision + Revision(len(o.made)), Data: op.Data, ACL: op.ACL,
		Of: indexRow{LastModified: of.LastModified, Revision: of.Revision, Deleted: of.Deleted}.ref(op.Path)}
	if op.Above && err == nil {
		n.ACL, err = o.readersAbove(op)
	}
	if err != nil {
		return Object{}, err
	}
	n.LastModified, l.Timestamp = Bump(l.Timestamp, o.now, 0, false, false)
	n.Path, l.Revision = list.Child(EntryID(list, n.LastModified)), n.Revision
	l.Count++
	if o.recorded == nil {
		o.recorded = map[Revision]bool{}
	}
	o.lists[list], o.objects[n.Path], o.recorded[of.Revision] = l, &n, true
	o.made = append(o.made, &n)
	return n, nil
}

// stageDrop deletes system rows without tombstones.
func (o *Overlay) stageDrop(op Op) error {
	for _, id := range op.Members {
		p := op.Path.Child(id)
		old, err := o.get(p)
		if err != nil {
			return err
		}
		if !old.Exists() || old.Of == nil {
			continue
		}
		l, err := o.list(op.Path)
		if err != nil {
			return err
		}
		l.Count--
		o.lists[op.Path], o.objects[p] = l, &Object{}
	}
	return nil
}

// replaced returns the object that op replaces.
func (o *Overlay) replaced(op *Op) (Object, error) {
	if op.Fresh {
		return Object{}, nil
	}
	return o.get(op.Path)
}

func count(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

func (o *Overlay) dropTree(root Path) {
	o.trees = append(o.trees, root)
	maps.DeleteFunc(o.objects, func(p Path, _ *Object) bool { return p.Under(root) })
	maps.DeleteFunc(o.lists, func(p Path, _ ListInfo) bool { return p.Under(root) })
}

func (o *Overlay) stageFlush() (err error) {
	if o.lists[bucketList], err = o.list(bucketList); err != nil { // the base may not have it
		return err
	}
	clear(o.objects)
	for p, l := range o.lists {
		if p.Depth() == 1 {
			o.lists[p] = l.flushed(p, o.now) // changed in place: a key that is deleted and added again could be visited twice
		} else {
			delete(o.lists, p)
		}
	}
	o.trees = nil
	o.flushes++
	return nil
}

// flushedRoot returns what the flushes leave of a root list of base.
func (o *Overlay) flushedRoot(p Path, l ListInfo) ListInfo {
	for range o.flushes {
		l = l.flushed(p, o.now)
	}
	return l
}

func (o *Overlay) dropped(p Path) bool {
	return o.flushes > 0 || slices.ContainsFunc(o.trees, p.Under)
}

func (o *Overlay) get(p Path) (Object, error) {
	if n, ok := o.objects[p]; ok {
		return *n, nil
	}
	if o.dropped(p) {
		return Object{}, nil
	}
	return o.base.Get(p)
}

func (o *Overlay) list(p Path) (ListInfo, error) {
	if l, ok := o.lists[p]; ok {
		return l, nil
	}
	if o.flushes > 0 && p.Depth() == 1 {
		l, err := o.base.List(p)
		return o.flushedRoot(p, l), err
	}
	if o.dropped(p) {
		return ListInfo{}, nil
	}
	return o.base.List(p)
}

// Get implements Reader.
func (o *Overlay) Get(p Path) (Object, error) {
	n, ok := o.objects[p]
	if ok {
		o.pin(p, n)
		return *n, nil
	}
	return o.get(p)
}

// pin notes that the staged object n at p was read, and, if n is a system row, the object that it
// refers to.
func (o *Overlay) pin(p Path, n *Object) {
	o.pins[p.List()] = struct{}{}
	if n.Of != nil {
		if _, staged := o.objects[n.Of.Path]; staged {
			o.pins[n.Of.Path.List()] = struct{}{}
		}
	}
}

// Version implements Reader.
func (o *Overlay) Version(p Path, r Revision) (Object, error) {
	if r < StagedRevision {
		return o.base.Version(p, r)
	}
	if i := r - StagedRevision; i < Revision(len(o.made)) && o.made[i].Path == p {
		o.pins[p.List()] = struct{}{}
		return *o.made[i], nil
	}
	return Object{}, fmt.Errorf("%w: %s was not staged with this revision", ErrTrimmed, p)
}

// List implements Reader.
func (o *Overlay) List(p Path) (ListInfo, error) {
	if _, ok := o.lists[p]; ok || o.flushes > 0 && p.Depth() == 1 {
		o.pins[p] = struct{}{}
	}
	return o.list(p)
}

// Staged returns the predicted time of the object that was staged at p, or 0. Unlike Get it
// pins nothing, so it is only for uses where the time may be slightly wrong.
func (o *Overlay) Staged(p Path) Timestamp {
	if n, ok := o.objects[p]; ok {
		return n.LastModified
	}
	return 0
}

// Lists implements Reader.
func (o *Overlay) Lists(f func(list Path, l ListInfo) bool) error {
	more := true
	err := o.base.Lists(func(p Path, l ListInfo) bool {
		_, over := o.lists[p]
		switch {
		case over:
		case o.flushes > 0 && p.Depth() == 1:
			more = f(p, o.flushedRoot(p, l))
		case !o.dropped(p):
			more = f(p, l)
		}
		return more
	})
	for _, p := range slices.Sorted(maps.Keys(o.lists)) {
		if err != nil || !more {
			break
		}
		more = f(p, o.lists[p])
	}
	return err
}

// ListsUnder implements Reader.
func (o *Overlay) ListsUnder(root Path) ([]Path, error) {
	lists, err := o.base.ListsUnder(root)
	lists = slices.DeleteFunc(lists, o.dropped)
	for p := range o.lists {
		if p.Under(root) {
			lists = append(lists, p)
		}
	}
	slices.Sort(lists)
	return slices.Compact(lists), err
}

// Scan implements Reader.
func (o *Overlay) Scan(list Path, opt ScanOptions, f func(*Object) bool) error {
	var rows []Object
	for p, n := range o.objects {
		if p.List() == list && n.Revision != 0 && opt.contains(n) {
			o.pin(p, n)
			rows = append(rows, *n)
		}
	}
	if len(rows) == 0 && !o.touches(list) {
		if o.dropped(list) {
			return nil
		}
		return o.base.Scan(list, opt, f)
	}
	o.pins[list] = struct{}{}
	first := func(a, b *Object) bool {
		if opt.Reverse {
			a, b = b, a
		}
		return before(a, b.LastModified, b.Path.ID())
	}
	sort.Slice(rows, func(i, j int) bool { return first(&rows[i], &rows[j]) })
	more := true
	passRows := func(until *Object) bool { // nil: all
		for ; more && len(rows) > 0 && (until == nil || first(&rows[0], until)); rows = rows[1:] {
			more = f(&rows[0])
		}
		return more
	}
	if !o.dropped(list) { // the stored objects may not fit into memory
		err := o.base.Scan(list, opt, func(stored *Object) bool {
			if _, over := o.objects[stored.Path]; passRows(stored) && !over {
				more = f(stored)
			}
			return more
		})
		if err != nil {
			return err
		}
	}
	passRows(nil)
	return nil
}

// touches reports whether a staged object is in list.
func (o *Overlay) touches(list Path) bool {
	for p := range o.objects {
		if p.List() == list {
			return true
		}
	}
	return false
}

func before(a *Object, t Timestamp, id string) bool {
	if a.LastModified != t {
		return a.LastModified < t
	}
	return strings.Compare(a.Path.ID(), id) < 0
}

func (s *ScanOptions) contains(o *Object) bool {
	if o.Deleted && !s.Tombstones {
		return false
	}
	if s.Start != nil && before(o, s.Start.LastModified, s.Start.ID) {
		return false
	}
	return s.End == nil || before(o, s.End.LastModified, s.End.ID)
}

// Groups implements Reader.
func (o *Overlay) Groups(principal string) ([]Path, error) {
	base, err := o.base.Groups(principal)
	if err != nil {
		return nil, err
	}
	var out []Path
	for _, p := range base {
		if _, over := o.objects[p]; !over && !o.dropped(p) {
			out = append(out, p)
		}
	}
	for p, n := range o.objects {
		if slices.Contains(n.Members, principal) {
			out = append(out, p)
		}
	}
	slices.Sort(out)
	return out, nil
}
