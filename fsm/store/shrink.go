package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
)

const (
	// minGainBytes is the least that Shrink must free.
	minGainBytes = 1 << 20
	// maxRewrittenBytes bounds what Shrink reads, and so what it writes. It is what L0 can hold.
	maxRewrittenBytes = l0CompactionThreshold * int64(DefaultMemTableBytes)
)

// Shrink compacts the whole database if what is still live fits into room bytes. It is
// for a full disk. Pebble drops a file that has only deleted keys by itself. But for one that also
// has other keys it waits for more writes, and those are refused. Errors: ErrClosed, those of ctx
// and of the disk.
func (s *Store) Shrink(ctx context.Context, room int64) error {
	h := s.Acquire()
	if h == nil {
		return ErrClosed
	}
	defer h.Release()
	limit := min(room-2*spareBytes, maxRewrittenBytes, h.db.Metrics().Total().TablesSize-minGainBytes)
	if limit < minGainBytes {
		return nil
	}
	it, err := h.db.NewIterWithContext(ctx, nil)
	if err != nil {
		return fmt.Errorf("store: shrink: %w", err)
	}
	var live int64
	for ok := it.First(); ok && live <= limit; ok = it.Next() {
		value := it.LazyValue()
		live += int64(len(it.Key()) + value.Len())
	}
	if err = errors.Join(it.Error(), it.Close()); err == nil && live <= limit {
		err = h.db.Compact(ctx, nil, bytes.Repeat([]byte{0xff}, 8), false)
	}
	if err != nil {
		return fmt.Errorf("store: shrink: %w", err)
	}
	return nil
}
