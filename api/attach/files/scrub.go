package files

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// scrubSlot is the time for one shard, so that each file is read again every 30 days. Slots are
	// counted since 1970.
	scrubSlot = 30 * 24 * time.Hour / 256
	// scrubPause follows each block: at most 32 MiB, or 125 files, are read in a second.
	scrubPause = 8 * time.Millisecond
	// scrubMark is the file with the number of the last slot that is done, in decimal digits.
	scrubMark = "scrubbed"
	// maxDoubts limits the files that wait to be read again because a peer has complained.
	maxDoubts = 64
)

func (s *Store) scrubLoop() {
	s.run(func() {
		for {
			select {
			case f := <-s.doubts:
				s.inspect(s.ctx, f, false)
			case <-s.ctx.Done():
				return
			}
		}
	})
	for pause(s.ctx, sweepTick) {
		if err := s.scrub(s.ctx, time.Now()); err != nil && s.ctx.Err() == nil {
			s.o.Log.Warn("cannot read old files again", "error", err)
			pause(s.ctx, scrubSlot)
		}
	}
}

// scrub reads the shards whose slots have come, also while the node was stopped.
func (s *Store) scrub(ctx context.Context, now time.Time) error {
	d := s.folder
	mark, shards := filepath.Join(d.dir, scrubMark), int64(len(d.shards))
	slot := max(now.UnixNano()/int64(scrubSlot), shards)
	done := slot - 1
	if r, err := d.fs.Open(mark); err == nil {
		if _, err := fmt.Fscan(r, &done); err != nil || done > slot { // a crash, or a wrong clock
			done = slot - 1
		}
		_ = r.Close()
	}
	for next := max(done, slot-shards) + 1; next <= slot; next++ {
		names, err := d.names(partHeld, int(next%shards))
		if err != nil {
			return err
		}
		for _, name := range names {
			if info, err := d.fs.Stat(d.path(partHeld, name)); err == nil {
				s.inspect(ctx, File{Name: name, Size: info.Size()}, true)
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
		}
		w, err := d.fs.Create(mark, vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(w, next)
		if err = errors.Join(err, w.Close()); err != nil {
			return err
		}
	}
	return nil
}

// inspect reads this node's copy of f. If it is damaged, inspect puts it aside, lets the repair look
// for another one, and returns true.
func (s *Store) inspect(ctx context.Context, f File, slowly bool) (damaged bool) {
	d, shard := s.folder, s.folder.shard(f.Name)
	for {
		before := shard.condemned.Load()
		why := s.reread(ctx, f, slowly)
		if !isDamage(why) {
			return false
		}
		shard.mu.Lock()
		if shard.condemned.Load() != before { // what is there now may be a good copy
			shard.mu.Unlock()
			continue
		}
		moved := d.move(d.path(partHeld, f.Name), partDamaged, f.Name) == nil || d.move(d.path(partGone, f.Name), partDamaged, f.Name) == nil
		shard.condemned.Add(1)
		shard.mu.Unlock()
		s.o.Log.Error("a file is damaged", "file", f.Name, "put aside", moved, "error", why)
		s.counts.damaged.Add(1)
		s.repair.anew.Store(true)
		return true
	}
}

func (s *Store) reread(ctx context.Context, f File, slowly bool) error {
	r, err := s.folder.Open(f)
	if err != nil {
		return err
	}
	block := blocks.Get().(*[blockBytes]byte)
	defer blocks.Put(block)
	for err == nil && ctx.Err() == nil {
		if _, err = gather(r, block[:]); slowly {
			pause(ctx, scrubPause)
		}
	}
	if errors.Is(err, io.EOF) {
		s.counts.verified.Add(1)
		err = nil
	}
	return errors.Join(err, r.Close())
}
