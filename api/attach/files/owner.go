package files

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A copy of a data folder has the id of its original, and so the same folder in the bucket. Each
// would sweep the newer files of the other. So the leader keeps putting a new random mark into the
// state, and then into the bucket. Who finds a mark there that his state does not know has a twin.
// He spoils the mark, and neither sweeps until an operator says which one is the owner.

// Owner keeps the newest marks in the state.
type Owner interface {
	// Marks returns them, the newest first, as a linearizable read. Errors are the cluster's.
	Marks(ctx context.Context) ([]string, error)
	// SetMarks replaces them. Errors are the cluster's, such as fsm.ErrNotLeader.
	SetMarks(ctx context.Context, marks []string) error
}

const (
	ownerKey     = "owner"
	disputedMark = "disputed"
	// maxMarkBytes bounds what is read of the object.
	maxMarkBytes = 64
	// keptMarks is how many marks the state knows. That of a former leader can arrive late.
	keptMarks = 16
	// markEvery is how old the mark may be when a new file is confirmed.
	markEvery = time.Minute
)

var errDisputed = errors.New("a copy of this cluster's data uses the same folder of quinto.attachments_store, so no file is deleted there: " +
	"stop the copy for good, then restart the original once with quinto.force_settings = quinto.attachments_store")

// ownership is what a Store knows about the mark.
type ownership struct {
	mu       sync.Mutex
	renewed  time.Time // or found disputed
	trailing bool      // a renewal is planned
	disputed atomic.Bool
}

// own renews the mark unless it is younger than age, and reports whether the state owns the bucket.
// Errors are those of the bucket and of the Owner.
func (s *Store) own(ctx context.Context, age time.Duration) (bool, error) {
	if s.o.Bucket == nil || s.o.Owner == nil {
		return true, nil
	}
	o := &s.owner
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.renewed) < age {
		o.trailing = o.trailing || s.run(s.renewLater) // a copy may have been made since
		return !o.disputed.Load(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	found, err := s.readMark(ctx) // first, so that the marks of the state are not older
	if err != nil {
		return false, err
	}
	marks, err := s.o.Owner.Marks(ctx)
	if err != nil {
		return false, err
	}
	mark := disputedMark
	disputed := found != "" && !slices.Contains(marks, found) && (!s.o.TakeOver || !o.renewed.IsZero())
	if !disputed {
		mark = rand.Text()
		if i := slices.Index(marks, found); i > 0 { // it stays in the bucket for as long as Put fails
			marks[0], marks[i] = marks[i], marks[0]
		}
		if err := s.o.Owner.SetMarks(ctx, slices.Insert(marks[:min(len(marks), keptMarks-1)], 0, mark)); err != nil {
			return false, err
		}
	}
	o.disputed.Store(disputed)
	if err := s.o.Bucket.Put(ctx, ownerKey, strings.NewReader(mark), int64(len(mark))); err != nil {
		return false, err
	}
	o.renewed = time.Now()
	return !disputed, nil
}

// renewLater renews the mark after files that were confirmed under an older one.
func (s *Store) renewLater() {
	if !pause(s.ctx, markEvery) {
		return
	}
	s.owner.mu.Lock()
	s.owner.trailing = false
	s.owner.mu.Unlock()
	_, _ = s.own(s.ctx, 0) // or the next sweep does, or the next leader
}

// readMark returns the mark in the bucket, or "" if there is none.
func (s *Store) readMark(ctx context.Context) (string, error) {
	r, err := s.o.Bucket.Open(ctx, ownerKey, 0, maxMarkBytes)
	if errors.Is(err, ErrLost) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	mark, err := io.ReadAll(r)
	return string(mark), errors.Join(err, r.Close())
}
