package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"sort"

	"github.com/cespare/xxhash/v2"
)

// Bump is Kinto's rule for the last_modified of a write into a list with the timestamp list
// (kinto/core/storage/memory.py, bump_timestamp). Without a requested time it is max(now,
// list+1). If the requested time equals the list's timestamp, it is raised by one. If it is
// later, it becomes the list's timestamp too. If it is earlier, it is kept, and the list's
// timestamp does not change. With exact, for imports, the requested time is always kept.
func Bump(list, now, requested Timestamp, hasRequested, exact bool) (object, newList Timestamp) {
	switch {
	case !hasRequested:
		object = max(now, list+1)
		return object, object
	case exact:
		return requested, max(requested, list)
	case requested == list:
		return list + 1, list + 1
	default:
		return requested, max(requested, list)
	}
}

// applier applies the transactions of some entries to one batch of writes. Each transaction
// sees the effects of those before it, and all effects reach the store at once, together with
// the index of the last entry.
type applier struct {
	writes   *writes
	deriver  Deriver // nil: none
	meta     meta
	lists    map[Path]*ListInfo    // read or changed in this batch; finish writes them
	known    map[Path]indexRow     // index rows as the batch leaves them; the transactions of an entry often compare the same ones
	usage    map[string]*openUsage // like lists
	hot      *hot                  // cached rows of the state before the batch
	requests map[uint64]struct{}   // hashes of the ids that this batch has remembered

	touched        []string               // principals whose memberships changed
	rangesDeleted  bool                   // ranges of rows were deleted, so cached ones may be wrong
	grantLists     map[grantList]struct{} // grant list rows that this batch wrote
	grantListsGone bool                   // grant list rows were deleted
	checkpoints    []Checkpoint           // passed in this batch
	missed         int                    // lookups of objects that do not exist

	// Of the current transaction.
	before    Revision          // of the state before it
	absent    map[Path]struct{} // its compares have shown that there is nothing at these paths
	trimmed   int               // system rows that it has trimmed
	bodies    int               // bytes that its events add to meta.BodyBytes
	events    []Event
	frees     []byte     // see journalRow
	needed    Revision   // the last event that can refer to one of frees
	rewritten int        // bytes of earlier rows that got its frees
	row       journalRow // its memory is used again
}

func newApplier(w *writes, m meta, h *hot) *applier {
	return &applier{writes: w, meta: m, hot: h, lists: map[Path]*ListInfo{}, usage: map[string]*openUsage{},
		known: map[Path]indexRow{}, requests: map[uint64]struct{}{},
		grantLists: map[grantList]struct{}{}, absent: map[Path]struct{}{}}
}

// group applies one entry. After an error the node must halt.
func (a *applier) group(data []byte) ([]Result, error) {
	g, err := DecodeGroup(data)
	if err != nil {
		return nil, err
	}
	switch {
	case a.meta.ClusterID == "":
		a.meta.ClusterID = g.ClusterID
	case a.meta.ClusterID != g.ClusterID:
		return nil, fmt.Errorf("%w: entry of cluster %q in the state of %q", ErrCorrupt, g.ClusterID, a.meta.ClusterID)
	}
	results := make([]Result, len(g.Txns))
	// A fast hash of the entry is enough, because its bytes have a checksum of their own. The
	// state hash has to show what a node made of them.
	seen := binary.BigEndian.AppendUint64(a.meta.StateHash[:len(a.meta.StateHash):len(a.meta.StateHash)], xxhash.Sum64(data))
	for i := range g.Txns {
		if results[i], err = a.txn(&g.Txns[i]); err != nil {
			return nil, err
		}
		seen = digest(seen, &results[i])
	}
	a.meta.StateHash = sha256.Sum256(seen)
	return results, nil
}

// digest adds a result to the rolling hash. A node that decided differently, or gave another
// time or revision, has another hash from then on.
func digest(b []byte, r *Result) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(r.Revision))
	for _, o := range r.Objects {
		b = binary.BigEndian.AppendUint64(b, uint64(o.Revision))
		b = binary.BigEndian.AppendUint64(b, uint64(o.LastModified))
	}
	if r.Conflict != nil {
		b = append(b, 'c')
	}
	if r.Replayed != nil {
		b = append(b, 'r')
	}
	if r.OtherTerm {
		b = append(b, 't')
	}
	return b
}

func (a *applier) txn(t *Txn) (Result, error) {
	a.meta.Clock = max(a.meta.Clock, t.Now)
	// A leader cannot check this itself: it may be elected again before Raft appends the entry.
	if t.Term != 0 && t.Term != a.meta.Term {
		return Result{Revision: a.meta.Revision, OtherTerm: true}, nil
	}
	if stored, err := a.repeated(t); stored != nil || err != nil {
		return Result{Revision: a.meta.Revision, Replayed: stored}, err
	}
	if conflict, err := a.frozen(t); conflict != nil || err != nil {
		return Result{Revision: a.meta.Revision, Conflict: conflict}, err
	}
	clear(a.absent)
	for i := range t.Compares {
		holds, err := a.holds(&t.Compares[i], t.ReadAt)
		if err != nil {
			return Result{}, err
		}
		if !holds {
			return Result{Revision: a.meta.Revision, Conflict: &t.Compares[i]}, nil
		}
	}
	a.before, a.trimmed, a.bodies, a.events, a.frees, a.needed = a.meta.Revision, 0, 0, a.events[:0], a.frees[:0], 0
	a.rewritten = 0
	a.beginDerived()
	r := Result{Objects: make([]Object, len(t.Ops))}
	for i := range t.Ops {
		o, err := a.op(t, i)
		if err != nil {
			return Result{}, err
		}
		r.Objects[i] = o
	}
	err := errors.Join(a.testRule(t), a.writeJournal(t, &r))
	r.Revision = a.meta.Revision
	return r, err
}

func (a *applier) holds(c *Compare, readAt Revision) (bool, error) {
	switch c.Kind {
	case CompareObject:
		if c.Revision == 0 {
			return a.stillAbsent(Path(c.Key), readAt)
		}
		e, err := a.index(Path(c.Key))
		return e.Revision == c.Revision, err
	case CompareList:
		l, err := a.list(Path(c.Key))
		return err == nil && l.Revision == c.Revision, err
	default:
		return a.holdsUsage(c)
	}
}

// stillAbsent reports whether there is nothing at p that was written after readAt. The leader has
// looked at what was before, so followers and a replay need not look for a new id in the store. The
// answer is the same whether the memory or the store gives it.
func (a *applier) stillAbsent(p Path, readAt Revision) (bool, error) {
	if _, known := a.known[p]; known || inHistory(p) || a.hot.written(hashPath(p), readAt) != nil {
		if e, err := a.index(p); err != nil || e.Revision > readAt {
			return false, err
		}
	}
	if !isParent(p) {
		a.absent[p] = struct{}{}
	}
	return true, nil
}

func (a *applier) op(t *Txn, i int) (Object, error) {
	o := &t.Ops[i]
	switch o.Type {
	case OpPut:
		return a.put(t, i)
	case OpPutTombstone, OpDelete, OpDeleteTree:
		return a.remove(t, i)
	case OpFlush:
		return Object{}, a.flush(t, i)
	case OpPutSystemRow:
		return a.putSystemRow(t, o)
	case OpAppendHistory:
		return a.appendHistory(t, o)
	case OpDropSystemRows:
		return Object{}, a.dropSystemRows(o)
	case OpSetListTimestamp:
		return Object{}, a.setListTimestamp(t, o)
	case OpPurgeTombstones:
		return Object{}, a.purge(o)
	case OpDropTombstone:
		return Object{}, a.purgeOne(o.Path)
	case OpTrimEvents:
		return Object{}, a.trim(o.Revision, o.Exact)
	case OpRegisterNotifier, OpForgetNotifier, OpAdvanceCursor:
		return Object{}, a.notifier(o)
	case OpSetFeatureLevel:
		a.meta.FeatureLevel = max(a.meta.FeatureLevel, o.Level)
		return Object{}, nil
	case OpTest:
		return Object{}, nil
	case OpSweep:
		return Object{}, a.sweep(o)
	case OpCountUsage:
		return Object{}, a.beginUsage()
	case OpTrimHistory:
		return Object{}, a.trimHistories(o)
	case OpErase:
		return Object{}, a.erase(o)
	case OpPurgeErased:
		return Object{}, a.purgeErased(o)
	case OpBeginEpoch:
		return Object{}, a.beginEpoch(t.Now, o.Revision)
	case OpSetSetting:
		if o.Value == nil {
			return Object{}, a.writes.delete(key(spaceSetting, o.Name))
		}
		return Object{}, a.set(key(spaceSetting, o.Name), o.Value)
	default:
		return Object{}, fmt.Errorf("%w: op %d", ErrUnknownType, o.Type)
	}
}

// finish writes what the batch kept in memory, and the position in the log.
func (a *applier) finish(appliedKey []byte) error {
	paths := make([]string, 0, len(a.lists))
	for p := range a.lists {
		paths = append(paths, string(p))
	}
	sort.Strings(paths)
	for _, p := range paths {
		l := a.lists[Path(p)]
		if *l == (ListInfo{}) {
			continue
		}
		if err := a.set(key(spaceList, p), encodeList(l)); err != nil {
			return err
		}
	}
	m := &a.meta
	return errors.Join(
		a.writeUsage(),
		a.set(metaKey(), encodeMeta(m)),
		a.set(entryKey(), encodeEntry(m.Index, m.Term)),
		a.set(appliedKey, binary.BigEndian.AppendUint64(nil, m.Index)))
}

func (a *applier) set(k, v []byte) error { return a.writes.set(k, v) }

func (a *applier) get(k []byte) ([]byte, bool, error) { return readCopy(a.writes, k) }

// index returns the index row of p, which is zero if there is none.
func (a *applier) index(p Path) (indexRow, error) {
	cached := !inHistory(p) // a new entry does not tell the caches
	if cached {
		if e, ok := a.known[p]; ok {
			return e, nil
		}
		if e, ok := a.hot.row(p, a.hot.revision); ok && !a.rangesDeleted {
			a.known[p] = e
			return e, nil
		}
		if a.hot.absent(p, a.hot.entry) && !a.rangesDeleted {
			return indexRow{}, nil
		}
	}
	l, err := a.list(p.List())
	if err != nil {
		return indexRow{}, err
	}
	e, err := readIndex(a.writes, p, l.begun)
	if cached {
		a.known[p] = e
		a.missed += int(count(e.Revision == 0))
	}
	return e, err
}

func (a *applier) list(p Path) (*ListInfo, error) {
	if l, ok := a.lists[p]; ok {
		return l, nil
	}
	l := &ListInfo{}
	if known, ok := a.hot.list(p, a.hot.entry); ok && !a.rangesDeleted {
		*l = known
		a.lists[p] = l
		return l, nil
	}
	var err error
	*l, err = readList(a.writes, p)
	a.lists[p] = l
	return l, err
}
