package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"quinto/fsm"
)

// With a Bucket, a file only passes through a node's Folder. A file that the state names and that is
// still in a Folder, after a restore or a change of the setting, is moved to the bucket. Until then
// it is read from there. docs/adr/0022-files-in-a-bucket.md has the reasons.

// Bucket is a store of objects that all nodes of a cluster share, and no other cluster. What it has
// taken is durable, and all nodes see it at once. No call hangs for ever. An object that does not
// exist is ErrLost, and any failure of the store is ErrUnavailable.
type Bucket interface {
	// Put stores size bytes of r, completely or not at all.
	Put(ctx context.Context, key string, r io.Reader, size int64) error
	// Stat describes an object.
	Stat(ctx context.Context, key string) (Object, error)
	// Open returns length bytes from offset on.
	Open(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error)
	// List calls visit for each object in a folder, which is "" or ends with a slash, until it
	// returns an error. Names are without the folder.
	List(ctx context.Context, folder string, visit func(Object) error) error
	// Remove deletes an object, if it exists.
	Remove(ctx context.Context, key string) error
}

// Object describes an object of a Bucket.
type Object struct {
	File
	// Stored is when it was put, by the clock of the store.
	Stored time.Time
}

const (
	// confirmAge is the age of an object from which no leader lets a record name it, and sweepAge
	// that from which it can be swept. Clocks may be off by the difference. S3 itself refuses a
	// client whose clock is off by 15 minutes.
	confirmAge = 4 * time.Hour
	sweepAge   = 8 * time.Hour

	// goneFolder has an empty object for each file that the state no longer names. Its time says
	// since when, also to the next leader.
	goneFolder = partGone + "/"
	// probeKey is the object that Health writes.
	probeKey = "heartbeat"
)

// bucketState is what a Store knows about its Bucket.
type bucketState struct {
	surveyed     atomic.Bool // it was compared with the rows
	damaged      sync.Map    // by File
	bucketProbed time.Time   // when it was last found writable; under Store.probing
}

// stat returns ErrLost unless the bucket has an object with the name and the size of f.
func (s *Store) stat(ctx context.Context, f File) (Object, error) {
	if err := f.check(); err != nil {
		return Object{}, err
	}
	o, err := s.o.Bucket.Stat(ctx, f.Name)
	if err == nil && o.Size != f.Size {
		err = fmt.Errorf("%w: %s has %d bytes in the bucket, not %d", ErrLost, f.Name, o.Size, f.Size)
	}
	return o, err
}

// lift moves f from the folder of any node to the bucket, unless it is there. A copy on another node
// is left to that node.
func (s *Store) lift(ctx context.Context, f File) (err error) {
	for range maxRefusals { // another node may be moving it too
		if _, err = s.stat(ctx, f); errors.Is(err, ErrLost) {
			var r io.ReadCloser
			if r, err = s.stream(ctx, f, 0, f.Size); err == nil {
				err = errors.Join(s.o.Bucket.Put(ctx, f.Name, r, f.Size), r.Close())
			}
		} else if err != nil {
			return err
		}
		if err == nil {
			s.Discard(f)
			return nil
		}
	}
	return err
}

// confirmInBucket is the part of Confirm for one file.
func (s *Store) confirmInBucket(ctx context.Context, f File) error {
	o, err := s.stat(ctx, f)
	if errors.Is(err, ErrLost) || err == nil && time.Since(o.Stored) > confirmAge {
		return fmt.Errorf("%w: %s was not put into the leader's bucket within the last %v", ErrUnavailable, f.Name, confirmAge)
	}
	return err
}

// streamAnywhere is stream for a Store with or without a bucket.
func (s *Store) streamAnywhere(ctx context.Context, f File, offset, length int64) (io.ReadCloser, error) {
	if s.o.Bucket == nil {
		return s.stream(ctx, f, offset, length)
	}
	if err := s.knownDamage(f); err != nil {
		return nil, err
	}
	r, err := s.o.Bucket.Open(ctx, f.Name, offset, length)
	if errors.Is(err, ErrLost) {
		var nodes error
		if r, nodes = s.stream(ctx, f, offset, length); nodes == nil {
			return r, nil
		}
		if r, err = s.o.Bucket.Open(ctx, f.Name, offset, length); errors.Is(err, ErrLost) { // it may just have moved
			err = nodes
		}
	}
	if err != nil || length < f.Size {
		return r, err
	}
	return readCloser{&watched{Verify(f, r), func() { s.damaged.Store(f, nil) }}, r}, nil
}

// knownDamage returns ErrLost if f had wrong bytes in the bucket, which has the only copy. So backups
// go on without it, and a restore replaces it.
func (s *Store) knownDamage(f File) error {
	if _, ok := s.damaged.Load(f); ok {
		return fmt.Errorf("%w: %s is damaged in the bucket", ErrLost, f.Name)
	}
	return nil
}

// surveyLoop takes the place of repairLoop.
func (s *Store) surveyLoop() {
	for wait := time.Duration(0); pause(s.ctx, wait); {
		r, err := s.survey(s.ctx, false)
		if wait = min(max(2*wait, repairTick), lostPause); err == nil && r.Missing == 0 {
			wait = s.o.SweepEvery
		} else if err != nil && wait == lostPause && s.ctx.Err() == nil {
			s.o.Log.Warn("cannot compare the bucket of attachments with the records", "error", err)
		}
	}
}

// survey is Check for a bucket. It moves files there that it lacks.
func (s *Store) survey(ctx context.Context, read bool) (Report, error) {
	r := Report{Node: s.name, Problems: []Problem{}}
	seed, listed := maphash.MakeSeed(), map[uint64]bool{} // saves a request for each file
	err := s.o.Bucket.List(ctx, "", func(o Object) error {
		listed[maphash.Comparable(seed, o.File)] = true
		return nil
	})
	if err != nil {
		return r, err
	}
	var mu sync.Mutex
	var why error
	check := func(u Use) {
		var err error
		there := listed[maphash.Comparable(seed, u.File)]
		if !there || s.folder.Has(u.File) {
			err = s.lift(ctx, u.File)
		}
		if err == nil && read {
			err = s.verifyObject(ctx, u.File)
		}
		if err = cmp.Or(s.knownDamage(u.File), err); err != nil && s.ended(ctx, u) {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		if r.add(u, there, err); !errors.Is(err, ErrLost) {
			why = cmp.Or(err, why)
		}
	}
	if err := s.follow(ctx, cursors{}, func(uses []Use) { each(uses, check) }); err != nil {
		return r, err
	}
	r.sort()
	s.repair.mu.Lock()
	defer s.repair.mu.Unlock()
	s.repair.missing, s.repair.lost, s.repair.why = int(r.Missing), int(r.Lost), why
	s.surveyed.Store(true)
	return r, nil
}

// verifyObject reads every byte of f. An operator may have replaced a damaged object.
func (s *Store) verifyObject(ctx context.Context, f File) error {
	s.damaged.Delete(f)
	r, err := s.streamAnywhere(ctx, f, 0, f.Size)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, r)
	return errors.Join(err, r.Close())
}

// bucketComplete returns nil once no file depends on the folder of any node.
func (s *Store) bucketComplete() error {
	if !s.surveyed.Load() {
		return errBusy
	}
	return s.repair.shortfall()
}

// sweepBucket is the leader's part of a Sweep that began at begin. An object that had sweepAge then
// was not confirmed since, so if the state does not name it after Barrier, it never will.
//
// A copy of a data folder would mark the newer files of the original, so only the owner sweeps. A
// copy can become that before the original notices. So a mark has to stand for markAge.
func (s *Store) sweepBucket(ctx context.Context, begin time.Time, named func(string) bool) error {
	_, _, release, err := s.o.Cluster.LockVoters(ctx)
	if errors.Is(err, fsm.ErrNotLeader) {
		return nil
	} else if err != nil {
		return err
	}
	release()
	owns, err := s.own(ctx, 0)
	if err != nil {
		return err
	} else if !owns {
		return errDisputed
	}
	markAge := max(s.o.GoneFor, sweepAge, 3*s.o.SweepEvery)
	b, gone := s.o.Bucket, map[string]time.Time{}
	if err := b.List(ctx, goneFolder, func(o Object) error { gone[o.Name] = o.Stored; return nil }); err != nil {
		return err
	}
	err = b.List(ctx, "", func(o Object) error {
		if !ValidName(o.Name) || named(o.Name) || begin.Sub(o.Stored) < sweepAge {
			return nil
		}
		switch since, ok := gone[o.Name]; {
		case !ok:
			return b.Put(ctx, goneFolder+o.Name, strings.NewReader(""), 0)
		case begin.Sub(since) < markAge || s.pins.Load() > 0 || s.o.Needed != nil && s.o.Needed(since):
			delete(gone, o.Name) // its mark stays
			return nil
		}
		s.counts.deleted.Add(1)
		return b.Remove(ctx, o.Name)
	})
	if slices.ContainsFunc(slices.Collect(maps.Keys(gone)), named) {
		s.o.Log.Error("another cluster wants to delete attachments in the bucket: stop any copy of a data folder")
	}
	for name := range gone {
		if err == nil && ValidName(name) {
			err = b.Remove(ctx, goneFolder+name)
		}
	}
	return err
}

// probeBucket is the part of Health for the bucket. Writes cost money, so a success lasts a minute.
// The caller holds s.probing.
func (s *Store) probeBucket(ctx context.Context) error {
	if s.o.Bucket == nil || time.Since(s.bucketProbed) < time.Minute {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	err := s.o.Bucket.Put(ctx, probeKey, strings.NewReader("?"), 1)
	if err == nil {
		s.bucketProbed = time.Now()
	}
	return err
}
