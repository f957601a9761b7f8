package store

import (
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

// Shrink compacts the whole database if what is still live fits into room bytes. It is for a full
// disk. Below L0, Pebble drops a table that has only deleted keys by itself. For all others it waits
// for more writes, and those are refused. Errors: ErrClosed, those of ctx and of the disk.
func (s *Store) Shrink(ctx context.Context, room int64) error {
	h := s.Acquire()
	if h == nil {
		return ErrClosed
	}
	defer h.Release()
	if err := compactIfSmall(ctx, h.db, room); err != nil {
		return fmt.Errorf("store: shrink: %w", err)
	}
	return nil
}

// compactIfSmall compacts everything if that fits into room, and gains something. It counts bytes
// before their compression.
func compactIfSmall(ctx context.Context, db *pebble.DB, room int64) error {
	limit := min(room-2*spareBytes, maxRewrittenBytes)
	if limit < minGainBytes {
		return nil
	}
	live, err := liveBytes(ctx, db, limit)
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

// liveBytes returns the size of all rows. It stops counting beyond limit.
func liveBytes(ctx context.Context, db *pebble.DB, limit int64) (live int64, _ error) {
	it, err := db.NewIterWithContext(ctx, nil)
	if err != nil {
		return 0, err
	}
	for ok := it.First(); ok && live <= limit; ok = it.Next() {
		value := it.LazyValue()
		live += int64(len(it.Key()) + value.Len())
	}
	return live, errors.Join(it.Error(), it.Close())
}
