package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"quinto/fsm/store"
)

// Reader is the state as a plan sees it: a View, or an Overlay on one.
type Reader interface {
	// Revision returns the revision of the state.
	Revision() Revision
	// FeatureLevel returns the level that the cluster has agreed on.
	FeatureLevel() uint32
	// Get returns the object at p. If there is none, the Object is zero. A tombstone has
	// Deleted set. Exists tells both from a live object.
	Get(p Path) (Object, error)
	// List returns what is known about a list. It is zero if the list was never touched.
	List(list Path) (ListInfo, error)
	// RequireList makes the decision depend on all that is in a list: it is made again if the list
	// changes before it is applied. Unlike Get, List and Scan do not have this effect.
	RequireList(list Path) error
	// Lists calls f for each list that was ever touched, in no particular order, until f
	// returns false. It reads one small row for each.
	Lists(f func(list Path, l ListInfo) bool) error
	// ListsUnder returns the lists below an object that were ever touched, sorted.
	ListsUnder(root Path) ([]Path, error)
	// Scan calls f for the objects of a list, in the order of last_modified and id, until f
	// returns false. f may use the *Object only during the call. The bytes that it points to
	// stay valid, unless ScanOptions.Borrow is set.
	Scan(list Path, o ScanOptions, f func(*Object) bool) error
	// Groups returns the objects whose members contain principal, sorted by path. It returns at
	// most MaxGroups, those with the oldest memberships, and fewer while many rows of deleted
	// groups are not swept. So a missing group must never be a reason to refuse
	// something. The slice is shared, and must not be changed. What Groups returns does
	// not become part of a decision. To decide by a group, read the group.
	Groups(principal string) ([]Path, error)
	// Granted calls f for each object whose own permissions name one of principals, with what
	// they give to that principal, in no particular order, until f returns false. For each
	// object it calls f once per principal, and f must not change permissions. It costs a few seeks
	// for each list with permissions, and reads few other objects. What it finds does not become part of a
	// decision.
	Granted(principals []string, f func(p Path, permissions []string) bool) error
	// Version returns the object at p as it was at revision r. ErrTrimmed: it is no longer
	// kept. With ErrErased the Object may still have its time. A tombstone has no version.
	Version(p Path, r Revision) (Object, error)
	// Erasing reports whether there is an erasure that is not purged yet.
	Erasing() bool
	// Erased reports whether an erasure that is not purged yet covers what was written to p at
	// revision r with these permissions. It is for copies that Version does not read.
	Erased(p Path, r Revision, acl ACL) (bool, error)
}

// Position is a place in the order of a list.
type Position struct {
	LastModified Timestamp
	ID           string
}

// ScanOptions bound and order a Scan. The zero value reads every live object, the oldest first.
type ScanOptions struct {
	Start      *Position // first position to read (inclusive)
	End        *Position // where to stop (exclusive)
	Reverse    bool      // newest first
	Tombstones bool      // also read tombstones
	Borrow     bool      // the bytes of an object, too, are only valid during the call
	// Keep, if set, may be asked with bytes that contain the data of an object. If it returns false,
	// the object is skipped without being decoded. It only saves time: a Reader need not ask.
	// Several goroutines may call it at once.
	Keep func(row []byte) bool
	// Parallel, if set, lets a long scan use the spare processors of the View's Work. It returns a test
	// like Keep for one goroutine, which spends w.
	Parallel func(w *Work) (keep func(*Object) bool)
	// Skipped, if set, gets added how many objects these tests have refused.
	Skipped *int
}

// View is the state at one revision, from one snapshot of the store. So an object and the
// timestamp and count of its list always agree. It must be closed, and several goroutines must
// not use it at once.
type View struct {
	*sharedView
	work *Work // counts the cost of its reads; nil: no limit
}

// sharedView is what a View shares with those that For returns.
type sharedView struct {
	fsm     *FSM
	handle  *store.Handle
	shared  *sharedSnapshot
	snap    *pebble.Snapshot
	meta    meta
	cache   objectCaches
	hot     *hot
	record  bool
	reads   map[Compare]struct{}
	seen    map[Path]indexRow      // while recording: a plan reads its object several times
	readers map[version]ACL        // readers of versions that system rows refer to
	past    map[Path]*pastVersions // see AsOf
	marks   *erasures              // nil: not needed yet
}

var _ Reader = (*View)(nil)

// View returns the current state. ErrHalted or ErrClosed: the node no longer serves requests.
func (f *FSM) View() (*View, error) {
	if err := f.HaltError(); err != nil {
		return nil, err
	}
	for {
		h := f.store.Acquire()
		if h == nil {
			return nil, ErrClosed
		}
		if v := f.viewOf(h); v != nil {
			return v, nil
		}
		h.Release() // replaced by a restore just now
	}
}

// PinnedBytes returns the memory of flushed memtables that the store still has, mostly because a scan
// began with them. It takes the store's lock, so it is not for each request.
func (f *FSM) PinnedBytes() uint64 { return f.store.Stats().PinnedBytes }

// viewOf returns a View of h, or nil if h is no longer the state.
func (f *FSM) viewOf(h *store.Handle) *View {
	f.stateMu.RLock()
	defer f.stateMu.RUnlock()
	if f.db != h.DB() {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.shared == nil || f.shared.db != f.db || f.shared.entry != f.meta.Index {
		f.shared = &sharedSnapshot{snap: f.db.NewSnapshot(), db: f.db, entry: f.meta.Index}
	}
	f.shared.views++
	return &View{sharedView: &sharedView{fsm: f, handle: h, shared: f.shared, snap: f.shared.snap, meta: f.meta, cache: f.cache, hot: f.hot}}
}

// ReadState calls read with the state in db, which no machine uses, such as that of a backup.
// Errors are those of Inspect and of read.
func ReadState(db *pebble.DB, read func(Reader) error) error {
	m, err := readMeta(db)
	if err != nil {
		return err
	}
	v := &View{sharedView: &sharedView{snap: db.NewSnapshot(), meta: m, cache: newObjectCaches(), hot: newHot(&m)}}
	return errors.Join(read(v), v.snap.Close())
}

// sharedSnapshot is the state between two commits. All Views that are taken in that time share
// it, because each snapshot has to be closed, which is slow.
type sharedSnapshot struct {
	snap  *pebble.Snapshot
	db    *pebble.DB
	entry uint64
	views int // number of open Views; guarded by FSM.mu
}

// Close frees the store's memory. The View must not be used afterwards.
func (v *View) Close() {
	v.fsm.mu.Lock()
	v.shared.views--
	last := v.shared.views == 0
	if last && v.fsm.shared == v.shared {
		v.fsm.shared = nil
	}
	v.fsm.mu.Unlock()
	if last {
		v.handle.Retire(v.snap)
	}
	v.handle.Release()
}

// For returns a View whose reads spend w, and fail with ErrTimeOver once w has ended. It shares
// everything else with v, also what is recorded, and needs no Close of its own. v itself does
// not change, so the end of one request never ends another.
func (v *View) For(w *Work) *View { return &View{sharedView: v.sharedView, work: w} }

// Work returns what the reads of v spend. A caller that goes through the same data again must
// spend that itself. Work may be nil, which has no limit.
func (v *View) Work() *Work { return v.work }

// Revision returns the revision of the state.
func (v *View) Revision() Revision { return v.meta.Revision }

// ClusterID returns the id of the cluster whose log made the state.
func (v *View) ClusterID() string { return v.meta.ClusterID }

// FeatureLevel returns the level that the cluster has agreed on.
func (v *View) FeatureLevel() uint32 { return v.meta.FeatureLevel }

// EventFloor returns the highest revision whose event is trimmed.
func (v *View) EventFloor() Revision { return v.meta.EventFloor }

// Applied returns the Raft index of the last entry in the state. Entries that change no object
// (cursors, settings) raise it, but not the revision. So two nodes must have equal hashes if
// they have the same Applied.
func (v *View) Applied() uint64 { return v.meta.Index }

// EventCount returns the number of events that are kept.
func (v *View) EventCount() uint64 { return v.meta.EventCount }

// StateHash returns the rolling hash over all applied entries and their results. It is equal on
// all nodes at the same revision and index.
func (v *View) StateHash() [sha256.Size]byte { return v.meta.StateHash }

// Record makes v remember each Get as a Compare.
func (v *View) Record() {
	v.record, v.reads, v.seen = true, make(map[Compare]struct{}, 8), make(map[Path]indexRow, 4)
}

// Reads returns what was recorded, in no particular order.
func (v *View) Reads() []Compare {
	out := make([]Compare, 0, len(v.reads))
	for c := range v.reads {
		out = append(out, c)
	}
	return out
}

func (v *View) note(kind CompareKind, key string, r Revision) {
	if v.record {
		v.reads[Compare{Kind: kind, Key: key, Revision: r}] = struct{}{}
	}
}

// RequireList implements Reader. It only has an effect after Record.
func (v *View) RequireList(list Path) error {
	l, err := v.List(list)
	if err == nil {
		v.note(CompareList, string(list), l.Revision)
	}
	return err
}

// Get implements Reader.
func (v *View) Get(p Path) (Object, error) {
	if !p.IsObject() {
		return Object{}, nil // cannot exist
	}
	at, err := v.index(p)
	if err != nil {
		return Object{}, err
	}
	v.note(CompareObject, string(p), at.Revision)
	if at.Revision == 0 {
		return Object{}, nil
	}
	o, cached := v.cache.of(p).get(p, at.Revision)
	if !cached {
		if o, err = v.object(p, &at); err != nil {
			return o, err
		}
		v.cache.of(p).put(p, &o)
	}
	return o, v.addReaders(&o)
}

// object reads the object that an index row leads to.
func (v *View) object(p Path, at *indexRow) (Object, error) {
	o, row, err := readObject(v.snap, p, at)
	if err == nil {
		err = v.work.spendRow(len(row))
	}
	return o, err
}

// index returns the index row of p, which is zero if there is none.
func (v *View) index(p Path) (indexRow, error) {
	if e, ok := v.seen[p]; ok {
		return e, nil
	}
	cached := !inHistory(p) // a new entry does not tell the caches
	if e, ok := v.hot.row(p, v.meta.Revision); ok && cached {
		return e, nil
	}
	if cached && v.hot.absent(p, v.meta.Index) {
		return indexRow{}, nil
	}
	number, err := v.number(p.List())
	if err = errors.Join(err, v.work.Spend(seekWork)); err != nil {
		return indexRow{}, err
	}
	e, err := readIndex(v.snap, p, number)
	if err != nil || !cached {
		return e, err
	}
	if v.hot.learn(p, e, v.meta.Revision); v.record && !isParent(p) {
		v.seen[p] = e
		v.hot.missed.Add(count(e.Revision == 0))
	}
	return e, nil
}

// number returns the number in the keys of a list, or 0 if it was never touched.
func (v *View) number(list Path) (Revision, error) {
	if n, ok := v.hot.number(list, v.meta.Revision); ok {
		return n, nil
	}
	l, err := v.List(list)
	return l.begun, err
}

// List implements Reader.
func (v *View) List(list Path) (ListInfo, error) {
	if l, ok := v.hot.list(list, v.meta.Index); ok {
		return l, nil
	}
	l, err := readList(v.snap, list)
	if err == nil {
		v.hot.learnList(list, &l, v.meta.Index)
	}
	return l, err
}

// Lists implements Reader.
func (v *View) Lists(f func(list Path, l ListInfo) bool) error { return v.ListsFrom("", f) }

// ListsUnder implements Reader.
func (v *View) ListsUnder(root Path) (lists []Path, err error) {
	start, end := treeSpan(spaceList, root)
	err = v.each(start, end, func(k, _ []byte) (bool, error) {
		lists = append(lists, Path(k[1:]))
		return true, nil
	})
	return lists, err
}

// ListsFrom is Lists for those whose path is first or later, in the order of their paths.
func (v *View) ListsFrom(first Path, f func(list Path, l ListInfo) bool) error {
	return v.each(append([]byte{spaceList}, first...), []byte{spaceList + 1}, func(k, row []byte) (bool, error) {
		var l ListInfo
		if err := decodeList(row, &l); err != nil {
			return false, err
		}
		return f(Path(k[1:]), l), nil
	})
}

// Notifiers returns the registered notifiers, sorted by name.
func (v *View) Notifiers() ([]Notifier, error) {
	var out []Notifier
	err := v.each([]byte{spaceNotifier}, []byte{spaceNotifier + 1}, func(k, row []byte) (bool, error) {
		n := Notifier{Name: string(k[1:])}
		err := decodeNotifier(bytes.Clone(row), &n)
		out = append(out, n)
		return true, err
	})
	return out, err
}

// Setting returns a replicated setting, or nil if it is not set.
func (v *View) Setting(name string) ([]byte, error) {
	row, _, err := readCopy(v.snap, key(spaceSetting, name))
	return row, err
}

// Settings calls f for each replicated setting whose name begins with prefix, sorted by name,
// until f returns false.
func (v *View) Settings(prefix string, f func(name string, value []byte) bool) error {
	start := key(spaceSetting, prefix)
	return v.each(start, prefixEnd(start), func(k, row []byte) (bool, error) {
		return f(string(k[1:]), bytes.Clone(row)), nil
	})
}

// Hash returns the hash of all replicated keys and values. It reads the whole state, which
// takes seconds for a million objects.
func (v *View) Hash() ([sha256.Size]byte, error) {
	sum := sha256.New()
	var size [8]byte
	err := v.each([]byte{spaceObject}, []byte{spaceEnd}, func(k, row []byte) (bool, error) {
		binary.BigEndian.PutUint32(size[:4], uint32(len(k)))
		binary.BigEndian.PutUint32(size[4:], uint32(len(row)))
		sum.Write(size[:])
		sum.Write(k)
		sum.Write(row)
		return true, nil
	})
	var out [sha256.Size]byte
	sum.Sum(out[:0])
	return out, err
}

// read is readCopy for rows that may be large: it spends their size.
func (v *View) read(k []byte) ([]byte, bool, error) {
	row, found, err := readCopy(v.snap, k)
	if err == nil {
		err = v.work.spendRow(len(row))
	}
	return row, found, err
}

// each calls f for the rows of [start, end), until f returns false. k and row are only valid
// during the call.
func (v *View) each(start, end []byte, f func(k, row []byte) (bool, error)) error {
	return eachRow(v.source(), start, end, func(k, row []byte) (bool, error) {
		if err := v.work.spendRow(len(row)); err != nil {
			return false, err
		}
		return f(k, row)
	})
}

func (v *View) source() source { return snapshotSource{v.snap} }
