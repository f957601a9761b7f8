package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

const (
	// minGainBytes is the least that Shrink must free.
	minGainBytes = 1 << 20
	// maxRewrittenBytes bounds what Shrink reads, and so what it writes. It is what L0 can hold.
	maxRewrittenBytes = l0CompactionThreshold * int64(DefaultMemTableBytes)
	// keySuffixBytes is what Pebble adds to each key.
	keySuffixBytes = 8
)

// Shrink is for a full disk, which has room bytes left. Below L0, Pebble drops a table that has only
// deleted keys by itself. For all others it waits for more writes, and those are refused. So Shrink
// drops such tables of L0, and compacts the whole database if what is still live fits into the room.
// Errors: ErrClosed, those of ctx and of the disk.
func (s *Store) Shrink(ctx context.Context, room int64) error {
	h := s.Acquire()
	if h == nil {
		return ErrClosed
	}
	defer h.Release()
	if err := errors.Join(dropDeadTables(ctx, h.db), compactIfSmall(ctx, h.db, room)); err != nil {
		return fmt.Errorf("store: shrink: %w", err)
	}
	return nil
}

// dropDeadTables compacts the tables of L0 in whose range nothing is live.
func dropDeadTables(ctx context.Context, db *pebble.DB) error {
	levels, err := db.SSTables()
	for i := 0; err == nil && i < len(levels[0]); i++ {
		table := &levels[0][i]
		if table.Size < minGainBytes {
			continue
		}
		start, end := table.Smallest.UserKey, append(bytes.Clone(table.Largest.UserKey), 0)
		var live int64
		if live, err = liveBytes(ctx, db, start, end, 0); err == nil && live == 0 {
			err = db.Compact(ctx, start, end, false)
		}
	}
	return err
}

// compactIfSmall compacts everything if that fits into room, and gains something. It counts bytes
// before their compression.
func compactIfSmall(ctx context.Context, db *pebble.DB, room int64) error {
	limit := min(room-2*spareBytes, maxRewrittenBytes)
	if limit < minGainBytes {
		return nil
	}
	live, err := liveBytes(ctx, db, nil, nil, limit)
	if err != nil || live > limit {
		return err
	}
	levels, err := db.SSTables(pebble.WithProperties())
	var stored int64
	for _, table := range slices.Concat(levels...) {
		p := table.Properties
		stored += int64(p.RawKeySize + p.RawValueSize - keySuffixBytes*p.NumEntries)
	}
	if err != nil || stored-live < minGainBytes {
		return err
	}
	return db.Compact(ctx, nil, []byte(afterAll), false)
}

// liveBytes returns the size of the rows from start to before end. It stops counting beyond limit.
func liveBytes(ctx context.Context, db *pebble.DB, start, end []byte, limit int64) (live int64, _ error) {
	it, err := db.NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: start, UpperBound: end})
	if err != nil {
		return 0, err
	}
	for ok := it.First(); ok && live <= limit; ok = it.Next() {
		value := it.LazyValue()
		live += int64(len(it.Key()) + value.Len())
	}
	return live, errors.Join(it.Error(), it.Close())
}
