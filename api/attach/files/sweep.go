package files

import (
	"context"
	"hash/maphash"
	"slices"
	"time"
)

// sweepTick is the time before the first sweep, between sweeps while the disk is nearly full, and
// between looks at what is due.
const sweepTick = 5 * time.Minute

func (s *Store) sweepLoop() {
	var last time.Time
	for pause(s.ctx, min(s.o.SweepEvery, sweepTick)) {
		if time.Since(last) < s.o.SweepEvery && !s.pressed() {
			continue
		}
		if err := s.Sweep(s.ctx); err == nil {
			last = time.Now()
		} else if s.ctx.Err() == nil {
			s.o.Log.Warn("cannot sweep files", "error", err)
		}
	}
}

// pressed reports whether the disk has less than twice the reserve.
func (s *Store) pressed() bool { return s.Room(s.folder.reserve) != nil }

// Sweep puts files aside that the state does not name, and deletes those that an earlier sweep put
// aside. Without a leader it does nothing. Errors are the cluster's and the system's.
//
// No clock decides whether that is safe. A leader that counted a copy before it was put aside has
// its result after Barrier, so the rows show it. One that counts it later takes it back.
func (s *Store) Sweep(ctx context.Context) error {
	s.sweeping.Lock()
	defer s.sweeping.Unlock()
	begin, young, goneFor := time.Now(), s.o.SweepEvery, s.o.GoneFor
	if s.pressed() {
		young, goneFor = min(young, sweepTick), 0
	}
	if err := s.o.Cluster.Barrier(ctx); err != nil {
		return err
	}
	named, err := s.named(ctx)
	if err != nil {
		return err
	}
	d := s.folder
	var aside int64
	for _, part := range []string{partGone, partDamaged} {
		err := s.eachUnnamed(ctx, part, named, func(f File, since time.Time) error {
			if begin.Sub(since) < goneFor || s.pins.Load() > 0 || s.o.Needed != nil && s.o.Needed(since) {
				aside += f.Size
				return nil
			}
			s.counts.deleted.Add(1)
			return d.fs.Remove(d.path(part, f.Name))
		})
		if err != nil {
			return err
		}
	}
	defer func() { s.counts.goneBytes.Store(aside) }()
	err = s.eachUnnamed(ctx, partHeld, named, func(f File, since time.Time) error {
		if begin.Sub(since) < young {
			return nil
		}
		if err := d.touch(d.path(partHeld, f.Name)); err != nil {
			return err
		}
		aside += f.Size
		return d.move(d.path(partHeld, f.Name), partGone, f.Name)
	})
	if err != nil || s.o.Bucket == nil {
		return err
	}
	return s.sweepBucket(ctx, begin, named)
}

// named returns a test of whether the state names a file. It needs 8 bytes for each: if two names
// have the same ones, a file stays until the next sweep. It also notices files that have vanished.
func (s *Store) named(ctx context.Context) (func(name string) bool, error) {
	seed := maphash.MakeSeed()
	var keys []uint64
	var absent []Use
	var bytes int64
	err := s.follow(ctx, cursors{}, func(uses []Use) {
		for _, u := range uses {
			keys, bytes = append(keys, maphash.String(seed, u.Name)), bytes+u.Size
			if !s.folder.hold(u.File, false) && len(absent) <= maxLacks {
				absent = append(absent, u)
			}
		}
	})
	if err != nil {
		return nil, err
	}
	if len(absent) > 0 {
		_ = s.complete(ctx) // the newest ones are only on their way
	}
	for _, u := range absent {
		if !s.folder.Has(u.File) {
			s.repair.expect(u)
		}
	}
	s.counts.files.Store(int64(len(keys)))
	s.counts.bytes.Store(bytes)
	slices.Sort(keys)
	return func(name string) bool {
		_, found := slices.BinarySearch(keys, maphash.String(seed, name))
		return found
	}, nil
}

// eachUnnamed calls act for each file in part that is not named, with its time, while it cannot
// move. A file for which that fails is left for the next sweep.
func (s *Store) eachUnnamed(ctx context.Context, part string, named func(string) bool, act func(File, time.Time) error) error {
	d, told := s.folder, false
	return d.walk(part, func(name string) error {
		if named(name) {
			return ctx.Err()
		}
		shard := d.shard(name)
		shard.mu.Lock()
		defer shard.mu.Unlock()
		info, err := d.fs.Stat(d.path(part, name))
		if err == nil {
			err = act(File{Name: name, Size: info.Size()}, info.ModTime())
		}
		if unlessMissing(err) != nil && !told {
			told = true
			s.o.Log.Warn("cannot sweep files", "error", err)
		}
		return ctx.Err()
	})
}
