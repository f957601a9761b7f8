package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// StateInfo says how far a state is.
type StateInfo struct {
	ClusterID    string
	Revision     Revision
	Index, Term  uint64    // of the last log entry in it
	Clock        Timestamp // of the newest write in it, ms
	FeatureLevel uint32
	StateHash    [sha256.Size]byte // over everything that was applied
}

// Inspect returns how far the state in r is. Errors are ErrCorrupt and ErrUnknownType, as for
// Open.
func Inspect(r pebble.Reader) (StateInfo, error) {
	m, err := readMeta(r)
	return StateInfo{
		ClusterID: m.ClusterID, Revision: m.Revision, Index: m.Index, Term: m.Term, Clock: m.Clock,
		FeatureLevel: m.FeatureLevel, StateHash: m.StateHash,
	}, err
}

// Restore turns the state of a backup into the first state of a new cluster.
type Restore struct {
	ClusterID   string // new
	Index, Term uint64 // the position in the new log that the state has
	// The new revisions begin above Above, too, and not only above the backup's. So two
	// restores of one backup do not share revisions.
	Above Revision
	// Raise, unless 0, raises the timestamp of each list above its old value and above Raise,
	// so that no list shows a time that the lost epoch may have shown.
	Raise Timestamp
	// At is the time of the restore.
	At Timestamp
	// Forget has prefixes of replicated settings that belong to the old nodes, and are deleted.
	Forget []string
}

// restoreBatch bounds the size of one batch of writes, in bytes.
const restoreBatch = 4 << 20

// Apply rewrites the state in db, which nobody else may use, and returns how far it is now. The
// writes are not flushed. ErrCorrupt: db contains no state. Other errors are those of NextEpoch.
func (r *Restore) Apply(db *pebble.DB) (StateInfo, error) {
	m, err := readMeta(db)
	if err == nil && m.ClusterID == "" {
		err = fmt.Errorf("%w: the state belongs to no cluster", ErrCorrupt)
	}
	if err != nil {
		return StateInfo{}, err
	}
	epoch := Epoch{Last: m.Revision, From: m.ClusterID, At: r.At}
	if epoch.Next, err = max(m.Revision, r.Above).NextEpoch(); err != nil {
		return StateInfo{}, err
	}
	seen := append([]byte("quinto restore"), m.StateHash[:]...)
	seen = binary.BigEndian.AppendUint64(append(seen, r.ClusterID...), uint64(epoch.Next))
	m.ClusterID, m.Revision, m.Index, m.Term = r.ClusterID, epoch.Next, r.Index, r.Term
	m.StateHash, m.EpochBegan = sha256.Sum256(seen), epoch.At
	b := db.NewBatch()
	defer func() { _ = b.Close() }() // committed or dropped
	err = errors.Join(
		b.Set(metaKey(), encodeMeta(&m), nil),
		b.Set(entryKey(), encodeEntry(m.Index, m.Term), nil),
		b.Set(key(spaceSetting, epochName(epoch.Next)), encodeEpoch(&epoch), nil))
	for _, prefix := range r.Forget {
		start := key(spaceSetting, prefix)
		err = errors.Join(err, b.DeleteRange(start, prefixEnd(start), nil))
	}
	if err = errors.Join(err, b.Commit(pebble.NoSync)); err != nil {
		return StateInfo{}, err
	}
	if r.Raise > 0 {
		if err := r.raise(db); err != nil {
			return StateInfo{}, err
		}
	}
	return Inspect(db)
}

// raise lifts the timestamps of all lists.
func (r *Restore) raise(db *pebble.DB) error {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: []byte{spaceList}, UpperBound: []byte{spaceList + 1}})
	if err != nil {
		return err
	}
	b := db.NewBatch()
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		var l ListInfo
		if err = decodeList(it.Value(), &l); err != nil {
			break
		}
		l.Timestamp = max(l.Timestamp, r.Raise) + 1
		err = b.Set(it.Key(), encodeList(&l), nil)
		if err == nil && b.Len() > restoreBatch {
			err = errors.Join(b.Commit(pebble.NoSync), b.Close())
			b = db.NewBatch()
		}
	}
	if err = errors.Join(err, it.Close()); err == nil {
		err = b.Commit(pebble.NoSync)
	}
	return errors.Join(err, b.Close())
}

// CheckRows reads every row of the state in r, to find blocks with a wrong checksum, and
// returns the number of rows.
func CheckRows(r pebble.Reader) (rows int64, err error) {
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: []byte{spaceObject}, UpperBound: []byte{spaceEnd}})
	if err != nil {
		return 0, err
	}
	for ok := it.First(); ok; ok = it.Next() {
		if _, err := it.ValueAndErr(); err != nil {
			return rows, errors.Join(err, it.Close())
		}
		rows++
	}
	return rows, errors.Join(it.Error(), it.Close())
}
