package fsm

import (
	"cmp"
	"slices"
)

// Tally follows what one transaction adds to the usage of scopes, and holds it to limits. Its
// compares say "at most so much is used". So writes to one scope only conflict if they would pass
// a limit together.
type Tally struct {
	view    *View
	overlay *Overlay
	limits  func(scope string) (Usage, error)
	scopes  []*tallied
	byName  map[string]*tallied // only once there are many
	freed   []Compare           // the deleted trees and dropped indexes, whose room the transaction may use
	traded  bool                // something grows into room that the transaction frees, so that together they may add nothing
	netting bool                // see Net
}

// NoLimit stands for a Measure that has no limit.
const NoLimit = -1

// NoLimits returns NoLimit for each Measure.
func NoLimits() Usage { return Usage{NoLimit, NoLimit, NoLimit, NoLimit, NoLimit, NoLimit} }

// limited has the measures that can refuse a write, and their compares.
var limited = [...]CompareKind{Bytes: CompareBytes, Items: CompareItems, Buckets: CompareBuckets, Stored: CompareStored}

// tallied is one scope of a Tally.
type tallied struct {
	usageRow // with the transaction so far; History is that of the view
	name     string
	limits   Usage
	before   Usage      // in the view
	most     Usage      // how much there may be before the transaction, or NoLimit
	written  int64      // roughly the bytes that the transaction writes to the scope
	emptied  bool       // the transaction has deleted it, so others can add nothing
	added    indexRates // by how much the transaction has raised the rates of a collection
	atNet    Usage      // what was used when Net was called
	over     Path       // of the first operation since then that has passed a limit
}

// Excess says which limit an operation would pass.
type Excess struct {
	Path        Path // of the first operation that has passed a limit of Scope; empty with Deleted
	Scope       string
	Measure     Measure
	Used, Limit int64
	// Deleted says that it is the limit for the user's deleted buckets and groups.
	Deleted bool
}

// NewTally returns the Tally for an overlay on v. limits returns how much a scope may contain.
func NewTally(v *View, o *Overlay, limits func(scope string) (Usage, error)) *Tally {
	return &Tally{view: v, overlay: o, limits: limits, scopes: make([]*tallied, 0, fewScopes)}
}

// fewScopes are searched without a map. Most transactions have three.
const fewScopes = 4

func (t *Tally) find(name string) *tallied {
	for _, s := range t.scopes[:min(len(t.scopes), fewScopes)] {
		if s.name == name {
			return s
		}
	}
	return t.byName[name]
}

func (t *Tally) scope(name string) (s *tallied, err error) {
	if s = t.find(name); s != nil {
		return s, nil
	}
	s = &tallied{name: name, limits: NoLimits(), most: NoLimits(), emptied: t.overlay.dropped(Path(name))}
	if name != "" {
		s.limits, err = t.limits(name)
	}
	if name != "" && err == nil && !s.emptied {
		s.usageRow, err = t.view.usageRow(name)
	}
	if err != nil {
		return nil, err
	}
	s.before, s.atNet = s.used, s.used
	if t.scopes = append(t.scopes, s); len(t.scopes) > fewScopes {
		if t.byName == nil {
			t.byName = map[string]*tallied{}
		}
		t.byName[name] = s
	}
	return s, nil
}

// scopesOf returns the bucket, the collection and the user for which op counts. Where there is none,
// the scope has no name and no limits.
func (t *Tally) scopesOf(op *Op, bucket, collection Path) (all [3]*tallied, err error) {
	if all[0], err = t.scope(string(bucket)); err != nil {
		return all, err
	}
	if all[1], err = t.scope(string(collection)); err != nil {
		return all, err
	}
	user := all[0].user()
	if op.Name != "" {
		user = op.Name
	}
	all[2], err = t.scope(user)
	return all, err
}

// Used returns how much the scopes that t has met would contain after the transaction.
func (t *Tally) Used() map[string]Usage {
	used := map[string]Usage{}
	for _, s := range t.scopes {
		used[s.name] = s.used
	}
	return used
}

// Assume makes t count on from the Used of a transaction that was not applied. Its own transaction
// must then not be proposed either. Errors are those of the view and of limits.
func (t *Tally) Assume(used map[string]Usage) error {
	for name, usage := range used {
		s, err := t.scope(name)
		if err != nil {
			return err
		}
		s.used = usage
	}
	return nil
}

// Follow makes t count on from another Tally of the same view, which stays as it is. Errors are those of Assume.
func (t *Tally) Follow(other *Tally) error {
	for _, known := range other.scopes {
		s, err := t.scope(known.name)
		if err != nil {
			return err
		}
		*s = *known
	}
	t.netting = other.netting
	return nil
}

// Net makes Add count operations also if they pass a limit, because later ones may make room for
// them. The caller must call Settle before Finish.
func (t *Tally) Net() {
	for i := 0; i < len(t.scopes) && !t.netting; i++ {
		t.scopes[i].atNet = t.scopes[i].used
	}
	t.netting = true
}

// Settle checks the operations since Net as if they were one. If it returns a limit, they are still
// counted, and the transaction must not be proposed. Without Net, it returns nil.
func (t *Tally) Settle() *Excess {
	if !t.netting {
		return nil
	}
	t.netting = false
	for _, s := range t.scopes {
		if s.over == "" {
			continue
		}
		if excess := s.check(s.atNet, s.used.plus(s.atNet, -1), s.over); excess != nil {
			return excess
		}
		s.over, t.traded = "", true
	}
	return nil
}

// Add counts op, before the overlay stages it. If op would pass a limit, Add counts nothing, and
// returns that limit. What adds nothing always passes, and so does a history. Errors are those of
// Stage and of limits.
func (t *Tally) Add(op *Op) (*Excess, error) {
	if op.Type == OpFlush {
		t.empty(func(Path) bool { return true })
	}
	if op.Type != OpPut && op.Type != OpDelete && op.Type != OpDeleteTree {
		return nil, nil
	}
	bucket, collection := Scopes(op.Path)
	if bucket == "" || inHistory(op.Path) {
		return nil, nil
	}
	scopes, err := t.scopesOf(op, bucket, collection)
	if err != nil {
		return nil, err
	}
	b, c, user := scopes[0], scopes[1], scopes[2]
	old, err := t.overlay.replaced(op)
	if err == nil {
		_, err = op.names(&old) // what the overlay refuses must not free any room
	}
	if err != nil || op.Type != OpPut && !old.Exists() {
		return nil, err
	}
	if old.Revision == 0 && (op.Name != "" || isGroup(op.Path)) {
		if excess, err := t.checkDeleted(user); excess != nil || err != nil {
			return excess, err
		}
	}
	after := c.usageRow
	more := growth(&after, op, &old)
	cascade := op.Type == OpDeleteTree && (op.Path == bucket || op.Path == collection)
	if cascade {
		more = t.free(t.find(string(op.Path)), op.Path)
	}
	for _, s := range scopes {
		if excess := s.check(s.used, more, op.Path); excess != nil {
			if !t.netting {
				return excess, nil
			}
			s.over = cmp.Or(s.over, op.Path)
		}
	}
	written := int64(systemRowBytes + 4*len(op.Path) + len(op.Data) + 2*len(op.ACL))
	for _, s := range [...]*tallied{b, user} {
		s.used, s.written = s.used.plus(more, 1), s.written+written
	}
	if collection != "" {
		if after.rates != c.rates && !cascade && !c.emptied {
			t.reindex(c, after.rates)
			t.traded = t.traded || limitsStored(scopes[:]) && growsAlone(op, &old)
		}
		c.used, c.rates = after.used, after.rates
	}
	if op.Name != "" {
		b.creator = op.Name
	}
	if cascade {
		t.empty(func(scope Path) bool { return scope == op.Path || scope.Under(op.Path) })
	}
	return nil, nil
}

// reindex notes that a collection gets other indexes. What they cost or free depends on all its records.
func (t *Tally) reindex(c *tallied, to indexRates) {
	units, copies := to.units-c.rates.units, to.copies-c.rates.copies
	if min(units, copies) < 0 {
		t.freed = append(t.freed, Compare{Kind: CompareUsage, Key: c.name, Revision: Revision(c.changes)})
	}
	c.added.units += max(0, units)
	c.added.copies += max(0, copies)
}

func limitsStored(scopes []*tallied) bool {
	return slices.ContainsFunc(scopes, func(s *tallied) bool { return s.limits[Stored] != NoLimit })
}

// growsAlone reports whether op, the write of a collection, would need room if others had deleted all
// its records by then.
func growsAlone(op *Op, old *Object) bool {
	var alone usageRow
	if old.Exists() {
		charge(&alone, old, 1)
	}
	return growth(&alone, op, old)[Stored] > 0
}

// reserve keeps a part of the room that is left for the new indexes of c, because records that are
// written before the transaction is applied were not charged for them. It returns the compares that hold
// these records to that part. So a busy collection can get an index.
func (t *Tally) reserve(c *tallied, parts int64) (compares []Compare) {
	bucket, _ := Scopes(Path(c.name))
	b := t.find(string(bucket))
	part := int64(NoLimit)
	for _, s := range [...]*tallied{c, b, t.find(b.user())} {
		if s == nil || s.limits[Stored] == NoLimit {
			continue
		}
		room := max(0, s.limits[Stored]-s.used[Stored])
		if s.most[Stored] != NoLimit {
			room = min(room, s.most[Stored]-s.before[Stored])
		}
		s.most[Stored] = s.before[Stored] + room - room/parts
		if part == NoLimit || room/parts < part {
			part = room / parts
		}
	}
	bound := func(kind CompareKind, m Measure, rate int64) { // each of the two gets half
		if rate > 0 && part != NoLimit {
			compares = append(compares, Compare{Kind: kind, Key: c.name, Revision: Revision(c.before[m] + part/2/rate)})
		}
	}
	bound(CompareIndexed, indexed, c.added.units)
	bound(CompareBytes, Bytes, c.added.copies)
	return compares
}

// systemRowBytes is a generous guess at what a system row takes besides the version that it holds.
const systemRowBytes = 2 << 10

// growth returns what op adds to its scopes when it replaces old, as Apply counts it.
func growth(collection *usageRow, op *Op, old *Object) (more Usage) {
	if old.Revision != 0 && (old.Exists() || op.Path.List() != bucketList) {
		more = charge(collection, old, -1)
	}
	now := Object{Path: op.Path, Deleted: true}
	if op.Type == OpPut {
		now = Object{Path: op.Path, Data: op.Data, ACL: op.ACL, Members: op.Members}
	}
	return more.plus(charge(collection, &now, 1), 1)
}

// free returns what the deletion of a bucket or a collection adds to the scopes above it.
func (t *Tally) free(s *tallied, root Path) (more Usage) {
	if !s.emptied {
		t.freed = append(t.freed, Compare{Kind: CompareUsage, Key: s.name, Revision: Revision(s.changes)})
	}
	if more = more.plus(s.used, -1); root.List() != bucketList {
		more[Stored] = min(0, more[Stored]+usageOf(&Object{Path: root, Deleted: true})[Stored])
	}
	return more
}

// deletedShare is the part of a user's quota that his deleted buckets and groups may take on top.
const deletedShare = 10

// checkDeleted refuses a bucket or a group with a new id to a user who has deleted too many. He cannot
// delete what is left of them, so that must not take the room of his data.
func (t *Tally) checkDeleted(user *tallied) (*Excess, error) {
	if user.limits[Stored] == NoLimit {
		return nil, nil
	}
	u, err := t.view.usageRow(deletedScope(user.name))
	if used, limit := u.used[Stored]+u.used[Items]*reservedBytes, user.limits[Stored]/deletedShare; used > limit {
		return &Excess{Scope: user.name, Measure: Stored, Used: used, Limit: limit, Deleted: true}, err
	}
	return nil, err
}

// check compares a scope that grows from base with its limits, and notes how much room the
// transaction needs.
func (s *tallied) check(base, more Usage, at Path) *Excess {
	for m := range limited {
		used, limit := base[m]+more[m], s.limits[m]
		switch most := s.before[m] + limit - used; {
		case limit == NoLimit || more[m] <= 0:
		case used > limit:
			return &Excess{Path: at, Scope: s.name, Measure: Measure(m), Used: used, Limit: limit}
		case !s.emptied && (s.most[m] == NoLimit || most < s.most[m]):
			s.most[m] = most
		}
	}
	return nil
}

func (t *Tally) empty(gone func(scope Path) bool) {
	for _, s := range t.scopes {
		if gone(Path(s.name)) {
			s.usageRow, s.emptied = usageRow{}, true
		}
	}
}

// Finish adds to txn what has to hold for it to stay within the limits, and the operations that
// keep histories within them.
func (t *Tally) Finish(txn *Txn) {
	before := len(txn.Compares)
	var reindexed []*tallied
	for _, c := range t.scopes {
		if c.added != (indexRates{}) && !c.emptied {
			reindexed = append(reindexed, c)
		}
	}
	for _, c := range reindexed { // together they leave half of the room to other writes
		txn.Compares = append(txn.Compares, t.reserve(c, 2*int64(len(reindexed)))...)
	}
	for _, s := range t.scopes {
		for m, kind := range limited {
			if s.most[m] != NoLimit {
				txn.Compares = append(txn.Compares, Compare{Kind: kind, Key: s.name, Revision: Revision(s.most[m])})
			}
		}
	}
	if len(txn.Compares) > before || t.traded {
		txn.Compares = append(txn.Compares, t.freed...)
	}
	if !t.view.CountsUsage() {
		txn.Ops = append(txn.Ops, Op{Type: OpCountUsage})
	}
	for _, b := range t.scopes {
		if p := Path(b.name); b.written > 0 && p.List() == bucketList {
			if b.crowded() {
				txn.Ops = append(txn.Ops, Op{Type: OpTrimHistory, Path: p, Revision: Revision(b.limits[Stored])})
			}
			if user := t.find(b.user()); user != nil && user.crowded() {
				txn.Ops = append(txn.Ops, Op{Type: OpTrimHistory, Path: p, Name: user.name, Revision: Revision(user.limits[Stored])})
			}
		}
	}
}

// crowded reports whether the histories of a scope may have to be trimmed. Only Apply knows, because
// others write too, so half of the room is left for them.
func (s *tallied) crowded() bool {
	return s.limits[Stored] != NoLimit && s.used[Stored]+s.used[History]+s.written > s.limits[Stored]/2
}
