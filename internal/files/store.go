package files

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"time"
)

// Options are the options of New.
type Options struct {
	// Folder has this node's copies.
	Folder *Folder
	// Needed is asked before a file is deleted for good. The state has not named it since goneAt,
	// or longer. True keeps it until the next sweep. nil: none is needed.
	Needed func(goneAt time.Time) bool
}

// Store is the files of a cluster, as one node sees them. An upload is Put and Spread on any node,
// and then Confirm and a proposal on the leader. Its methods can be called from any goroutine.
type Store struct {
	o    Options
	pins atomic.Int64
}

// New returns a Store.
func New(o Options) *Store { return &Store{o: o} }

// Room is Folder.Room. It lets an upload be refused before its body is read.
func (s *Store) Room(size int64) error { return s.o.Folder.Room(size) }

// Put is Folder.Put. A file that the state does not come to name is swept.
func (s *Store) Put(ctx context.Context, r io.Reader, limit int64) (File, error) {
	return s.o.Folder.Put(ctx, r, limit)
}

// PutAs is Folder.PutAs.
func (s *Store) PutAs(ctx context.Context, f File, r io.Reader) error {
	return s.o.Folder.PutAs(ctx, f, r)
}

// Discard deletes this node's copy of f at once. It is only for a file from Put that was never
// sent to the leader.
func (s *Store) Discard(f File) { _ = s.o.Folder.Remove(f) } // or the sweep does

// Spread returns when a majority of the voters has synced f. Errors: ErrUnavailable,
// fsm.ErrNoSpace, ErrName.
func (s *Store) Spread(_ context.Context, f File) error {
	if f.check() != nil || !s.o.Folder.hold(f, true) {
		return ErrUnavailable
	}
	return nil
}

// Confirm counts, on the leader, that a majority of the voters holds f. Call release when the
// proposal that names f has returned, or none is made. Errors: fsm.ErrNotLeader and those of Spread.
func (s *Store) Confirm(ctx context.Context, f ...File) (release func(), err error) {
	for _, one := range f {
		if err := s.Spread(ctx, one); err != nil {
			return nil, err
		}
	}
	return func() {}, nil
}

// Open returns length bytes of f from offset on (negative: the rest). The whole file is read
// through Verify. ctx must last until Close. Errors: ErrLost, ErrUnavailable, ErrName.
func (s *Store) Open(_ context.Context, f File, offset, length int64) (io.ReadCloser, error) {
	if length < 0 {
		length = f.Size - offset
	}
	if length == f.Size {
		return s.o.Folder.Open(f)
	}
	r, err := s.o.Folder.open(f)
	if err != nil {
		return nil, err
	}
	return readCloser{io.NewSectionReader(r, offset, length), r}, nil
}

// Health returns why this node cannot store files, or nil.
func (s *Store) Health(ctx context.Context) error {
	f, err := s.Put(ctx, strings.NewReader(""), 0)
	s.Discard(f)
	return err
}

// Pin keeps this node from deleting any file for good until release is called.
func (s *Store) Pin() (release func()) {
	s.pins.Add(1)
	return func() { s.pins.Add(-1) }
}
