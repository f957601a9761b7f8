package files

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// workers is how many files are fetched, checked or counted at a time.
	workers = 8
	// maxLacks limits the lacking files that are remembered. Further ones are only counted, and
	// found again by reading all rows.
	maxLacks = 10_000

	repairTick = time.Second            // between looks at new rows
	retryTime  = 500 * time.Millisecond // of each round, for files that could not be fetched before
	lostPause  = time.Minute            // before a lost file, or one beyond maxLacks, is tried again
)

// repair is the state of the work that gets this node every file that the state names.
type repair struct {
	asked chan chan error           // for a round now, and its error
	anew  atomic.Bool               // all rows have to be read again
	began atomic.Pointer[time.Time] // of the current round; nil: there is none

	mu    sync.Mutex
	lacks map[Use]*missingFile
	// missing and lost count the lacks, and those beyond maxLacks.
	missing, lost int
	why           error     // of the last one that is missing
	overflow      time.Time // when the first missing one was not remembered; zero: all are
}

// missingFile is a file that this node could not get.
type missingFile struct {
	lost  bool // all members have said that they do not have it
	tried time.Time
}

func (r *repair) tally(l *missingFile, n int) {
	if l.lost {
		r.lost += n
	} else {
		r.missing += n
	}
}

// note records how a try to get u has ended. It reports whether u is newly known as lost.
func (r *repair) note(u Use, err error) (lost bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := r.lacks[u]
	if old != nil {
		r.tally(old, -1)
		delete(r.lacks, u)
	}
	if err == nil {
		return false
	}
	wasLost := old != nil && old.lost
	// A member that is silent now has said no before.
	l := &missingFile{lost: errors.Is(err, ErrLost) || wasLost && errors.Is(err, ErrUnavailable), tried: time.Now()}
	if r.tally(l, 1); !l.lost {
		r.why = err
	}
	if len(r.lacks) < maxLacks {
		r.lacks[u] = l
		return l.lost && !wasLost
	}
	if !l.lost && r.overflow.IsZero() {
		r.overflow = l.tried
	}
	return false
}

// expect makes the next round read all rows, unless it knows that u is lacking.
func (r *repair) expect(u Use) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lacks[u] == nil {
		r.anew.Store(true)
	}
}

// restart reports whether all rows are to be read again, and then forgets what was only counted.
func (r *repair) restart() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	onlyCounted := len(r.lacks) == 0 && r.missing+r.lost > 0
	if !r.anew.Swap(false) && !onlyCounted && (r.overflow.IsZero() || time.Since(r.overflow) < lostPause) {
		return false
	}
	r.missing, r.lost, r.overflow = 0, 0, time.Time{}
	for _, l := range r.lacks {
		r.tally(l, 1)
	}
	return true
}

// some returns up to a page of the lacks, drawn anew each time, and whether each is to be tried.
func (r *repair) some() (uses []Use, due map[Use]bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	due = map[Use]bool{}
	for u, l := range r.lacks {
		uses, due[u] = append(uses, u), !l.lost || time.Since(l.tried) > lostPause
		if len(uses) == pageRows {
			break
		}
	}
	return uses, due
}

func (s *Store) repairLoop() {
	at := cursors{}
	for {
		result := make(chan error, 1)
		select {
		case result = <-s.repair.asked:
		case <-time.After(repairTick):
		case <-s.ctx.Done():
			return
		}
		s.counts.full.Store(s.Room(0) != nil)
		result <- s.round(s.ctx, at)
	}
}

// round fetches the files of new rows, and tries again for some of those that it could not get. It
// returns nil if this node then holds all files that any node has.
func (s *Store) round(ctx context.Context, at cursors) error {
	r := &s.repair
	defer r.began.Store(nil)
	if r.restart() {
		clear(at)
	}
	old, due := r.some()
	err := s.follow(ctx, at, func(uses []Use) {
		r.began.CompareAndSwap(nil, new(time.Now()))
		each(uses, func(u Use) { s.mend(ctx, u) })
	})
	if err != nil {
		return err
	}
	begin := time.Now()
	each(old, func(u Use) {
		if s.ended(ctx, u) {
			r.note(u, nil)
		} else if due[u] && time.Since(begin) < retryTime || s.folder.Has(u.File) {
			s.mend(ctx, u)
		}
	})
	if r.anew.Load() {
		return errBusy
	}
	return r.shortfall()
}

func (r *repair) shortfall() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.missing == 0 {
		return nil
	}
	return fmt.Errorf("lacks attachments (%d): %w", r.missing, r.why)
}

func (s *Store) mend(ctx context.Context, u Use) {
	err := s.fetch(ctx, u.File)
	if err != nil && s.ended(ctx, u) {
		err = nil
	}
	if s.repair.note(u, err) {
		s.o.Log.Error("no node has a file", "file", u.Name, "record", u.Record)
	}
}

// each calls f for all uses, for some at a time.
func each(uses []Use, f func(Use)) {
	var next atomic.Int64
	var wg sync.WaitGroup
	for range min(workers, len(uses)) {
		wg.Go(func() {
			for i := next.Add(1); i <= int64(len(uses)); i = next.Add(1) {
				f(uses[i-1])
			}
		})
	}
	wg.Wait()
}

var errBusy = errors.New("is still comparing or copying attachments")

// complete answers askComplete with the result of a round that begins after the call.
func (s *Store) complete(ctx context.Context) error {
	if s.o.Bucket != nil {
		return s.bucketComplete()
	}
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	result := make(chan error, 1)
	for ask := s.repair.asked; ; ask = nil {
		select {
		case ask <- result:
		case err := <-result:
			return err
		case <-ctx.Done():
			return errBusy
		}
	}
}

// Complete returns nil if member holds all files that were committed before the call, except those
// that no node has. Otherwise it says why not, within seconds.
func (s *Store) Complete(ctx context.Context, member string) error {
	if s.namesNothing(ctx) { // then a member needs no Store
		return nil
	}
	if a := s.call(ctx, member, message{messageType: askComplete}); a.messageType != sayYes {
		return fmt.Errorf("%s: %s", member, a.data)
	}
	return nil
}
