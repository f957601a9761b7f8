package fsm

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sort"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
)

// The window of remembered requests. A request is remembered for at least RequestWindow, by the
// clock of the entries, and for at least RequestCount writes, but never beyond RequestBytes.
// What Apply does depends on these numbers, so they are part of feature level 1 and cannot be
// settings of a node.
const (
	RequestWindow Timestamp = 10 * 60 * 1000 // ms
	RequestCount            = 100_000
	RequestBytes            = 256 << 20
	evictPerTxn             = 4
)

// A request can evict one more for each evictBytes of its own row, which is less than any row of a
// client. Otherwise large requests that follow small ones add more than they evict, and pass
// RequestBytes by gigabytes. maxEvictMore bounds the work of Apply.
const (
	evictBytes   = 128
	maxEvictMore = 8192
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
	writes    *writes
	deriver   Deriver // nil: none
	meta      meta
	lists     map[Path]*ListInfo    // read or changed in this batch; finish writes them
	known     map[Path]indexRow     // index rows as the batch leaves them; the transactions of an entry often compare the same ones
	usage     map[string]*openUsage // like lists
	hot       *hot                  // cached rows of the state before the batch
	seen      *seen
	untouched *untouched

	before         Revision               // of the state before the current transaction
	touched        map[string]struct{}    // principals whose memberships changed
	rangesDeleted  bool                   // ranges of rows were deleted, so cached ones may be wrong
	grantLists     map[grantList]struct{} // grant list rows that this batch wrote
	grantListsGone bool                   // grant list rows were deleted
	checkpoints    []Checkpoint           // passed in this batch
	trimmed        int                    // system rows that the current transaction has trimmed
	missed         int                    // lookups of objects that do not exist
}

func newApplier(w *writes, m meta, h *hot, s *seen, u *untouched) *applier {
	return &applier{writes: w, meta: m, hot: h, seen: s, untouched: u, lists: map[Path]*ListInfo{}, usage: map[string]*openUsage{},
		known: map[Path]indexRow{}, touched: map[string]struct{}{}, grantLists: map[grantList]struct{}{}}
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
	return b
}

func (a *applier) txn(t *Txn) (Result, error) {
	a.meta.Clock = max(a.meta.Clock, t.Now)
	if len(t.RequestID) > 0 && !a.seen.fresh(&a.meta, t.RequestID) {
		stored, err := readRequest(a.writes, t.RequestID)
		if stored != nil || err != nil {
			return Result{Revision: a.meta.Revision, Replayed: stored}, err
		}
	}
	for i := range t.Compares {
		holds, err := a.holds(&t.Compares[i])
		if err != nil {
			return Result{}, err
		}
		if !holds {
			return Result{Revision: a.meta.Revision, Conflict: &t.Compares[i]}, nil
		}
	}
	a.before, a.trimmed = a.meta.Revision, 0
	a.beginDerived()
	r := Result{Objects: make([]Object, len(t.Ops))}
	for i := range t.Ops {
		o, err := a.op(t, i)
		if err != nil {
			return Result{}, err
		}
		r.Objects[i] = o
	}
	r.Revision = a.meta.Revision
	return r, errors.Join(a.testRule(t), a.remember(t, &r))
}

func (a *applier) holds(c *Compare) (bool, error) {
	switch c.Kind {
	case CompareObject:
		e, _, err := a.index(Path(c.Key))
		return e.Revision == c.Revision, err
	case CompareList:
		l, err := a.list(Path(c.Key))
		return err == nil && l.Revision == c.Revision, err
	default:
		return a.holdsUsage(c)
	}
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
		return a.putSystemRow(t, i)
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
		return Object{}, a.beginEpoch(t.Now)
	case OpSetSetting:
		if o.Value == nil {
			return Object{}, a.writes.delete(key(spaceSetting, o.Name))
		}
		return Object{}, a.set(key(spaceSetting, o.Name), o.Value)
	default:
		return Object{}, fmt.Errorf("%w: op %d", ErrUnknownType, o.Type)
	}
}

// remember stores what a retry of t needs, and forgets requests that have left the window.
func (a *applier) remember(t *Txn, r *Result) error {
	if len(t.RequestID) == 0 || len(t.Ops) == 0 {
		return nil
	}
	stored := StoredRequest{Hash: t.RequestHash, Revision: r.Revision, Now: t.Now, Reply: t.Reply, Refs: make([]Ref, len(t.Ops))}
	stored.User = cmp.Or(t.UserID, t.UserOf(0))
	for i, o := range r.Objects {
		stored.Refs[i] = Ref{Path: t.Ops[i].Path, Revision: o.Revision, LastModified: o.LastModified, Deleted: o.Deleted}
	}
	v := encodeRemembered(a.meta.Clock, t.RequestID, &stored)
	if err := errors.Join(a.set(key(spaceRequest, string(t.RequestID)), binary.BigEndian.AppendUint64(nil, a.meta.RequestNext)),
		a.set(keyNumber(spaceRequests, a.meta.RequestNext), v)); err != nil {
		return err
	}
	a.seen.add(&a.meta, t.RequestID)
	a.meta.RequestNext++
	a.meta.RequestBytes += uint64(len(v))
	for range evictPerTxn + min(len(v)/evictBytes, maxEvictMore) {
		if done, err := a.evict(); done || err != nil {
			return err
		}
	}
	return nil
}

// evict forgets the oldest request if the window allows it, or if the bound on bytes demands
// it. done says that there was nothing to forget.
func (a *applier) evict() (done bool, err error) {
	m := &a.meta
	full := m.RequestBytes > RequestBytes
	if !full && m.RequestNext-m.RequestFirst <= RequestCount {
		return true, nil
	}
	if len(a.seen.oldest) == 0 {
		if a.seen.oldest, err = readOldest(a.writes, m.RequestFirst); err != nil || len(a.seen.oldest) == 0 {
			return true, err
		}
	}
	r := a.seen.oldest[0]
	if !full && r.clock+RequestWindow > m.Clock {
		return true, nil
	}
	err = errors.Join(a.writes.delete(r.idKey), a.writes.delete(keyNumber(spaceRequests, m.RequestFirst)))
	a.seen.oldest = a.seen.oldest[1:]
	m.RequestFirst++
	m.RequestBytes -= min(m.RequestBytes, r.bytes)
	return false, err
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

// getter reads a row from the store, from a snapshot, or from writes that are not committed
// yet.
type getter interface {
	Get(k []byte) ([]byte, io.Closer, error)
}

// readCopy reads k and copies the value out of the store's memory.
func readCopy(r getter, k []byte) ([]byte, bool, error) {
	v, closer, err := r.Get(k)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	v = bytes.Clone(v)
	return v, true, closer.Close()
}

func (a *applier) index(p Path) (indexRow, bool, error) {
	if e, ok := a.known[p]; ok {
		return e, e.Revision != 0, nil
	}
	if e, ok := a.hot.row(p, a.hot.revision); ok && !a.rangesDeleted {
		a.known[p] = e
		return e, e.Revision != 0, nil
	}
	if a.hot.absent(p, a.hot.entry) && !a.rangesDeleted {
		return indexRow{}, false, nil
	}
	e, found, err := readIndex(a.writes, p)
	a.known[p] = e
	if !found {
		a.missed++
	}
	return e, found, err
}

func readIndex(r getter, p Path) (indexRow, bool, error) {
	v, closer, err := r.Get(indexKey(p))
	if errors.Is(err, pebble.ErrNotFound) {
		return indexRow{}, false, nil
	}
	if err != nil {
		return indexRow{}, false, err
	}
	e, err := decodeIndex(v)
	return e, true, errors.Join(err, closer.Close())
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

func readList(r getter, p Path) (l ListInfo, err error) {
	v, found, err := readCopy(r, key(spaceList, string(p)))
	if err == nil && found {
		err = decodeList(v, &l)
	}
	return l, err
}
