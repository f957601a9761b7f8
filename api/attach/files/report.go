package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// counts are the sources of Metrics.
type counts struct {
	files, bytes, goneBytes                         atomic.Int64
	copied, copiedBytes, verified, damaged, deleted atomic.Int64
	full                                            atomic.Bool
}

// Metrics are a node's numbers for the metrics.
type Metrics struct {
	// At the last sweep: what the state named, and what was kept aside.
	Files, Bytes, GoneBytes int64
	// Now: files that this node could not get yet, and files that no node has.
	Missing, Lost int64
	// Since the start: what came from other nodes, and files that were read again and good, found
	// damaged, and deleted for good.
	Copied, CopiedBytes, Verified, Damaged, Deleted int64
}

// Metrics returns this node's numbers. It does not use the disk.
func (s *Store) Metrics() Metrics {
	c := &s.counts
	s.repair.mu.Lock()
	defer s.repair.mu.Unlock()
	return Metrics{
		Files: c.files.Load(), Bytes: c.bytes.Load(), GoneBytes: c.goneBytes.Load(),
		Missing: int64(s.repair.missing), Lost: int64(s.repair.lost),
		Copied: c.copied.Load(), CopiedBytes: c.copiedBytes.Load(), Verified: c.verified.Load(), Damaged: c.damaged.Load(), Deleted: c.deleted.Load(),
	}
}

// longRound is the time after which a round of the repair is an alarm.
const longRound = time.Minute

// Alarms says what is wrong with this node's files. It does not use the disk.
func (s *Store) Alarms() (alarms []string) {
	if lost := s.Metrics().Lost; lost > 0 {
		alarms = append(alarms, fmt.Sprintf("attachments are lost (%d): `quinto attachments check` lists them", lost))
	}
	if err := s.repair.shortfall(); err != nil {
		alarms = append(alarms, err.Error())
	}
	if began := s.repair.began.Load(); began != nil && time.Since(*began) > longRound {
		alarms = append(alarms, errBusy.Error())
	}
	if s.owner.disputed.Load() {
		alarms = append(alarms, errDisputed.Error())
	}
	if s.counts.full.Load() {
		alarms = append(alarms, "no space left for attachments")
	}
	return alarms
}

// MaxProblems limits the files that a Report lists.
const MaxProblems = 1000

// Report is what `quinto attachments check --json` prints. Its format is stable.
type Report struct {
	Node     string `json:"node"`
	Files    int64  `json:"files"` // that the state names
	Bytes    int64  `json:"bytes"`
	Repaired int64  `json:"repaired"` // were absent or damaged, and are here now
	Missing  int64  `json:"missing"`  // are not here, but another node may have them
	Lost     int64  `json:"lost"`     // no node has them
	// Problems are up to MaxProblems of those that are missing or lost, sorted by record.
	Problems []Problem `json:"problems"`
}

// Problem is a file that a node could not get.
type Problem struct {
	Use
	Lost  bool   `json:"lost"`
	Error string `json:"error"`
}

// Check looks for every file that the state names, and fetches those that this node lacks. With
// read it compares their hashes, else only their sizes. Errors are the cluster's and that of ctx.
func (s *Store) Check(ctx context.Context, read bool) (Report, error) {
	if s.o.Bucket != nil {
		return s.survey(ctx, read)
	}
	r := Report{Node: s.name, Problems: []Problem{}}
	var mu sync.Mutex
	check := func(u Use) {
		good := s.folder.hold(u.File, false) && !(read && s.inspect(ctx, u.File, false))
		var err error
		if !good {
			if err = s.fetch(ctx, u.File); err != nil && s.ended(ctx, u) {
				return
			}
		}
		if err != nil {
			s.repair.expect(u)
		}
		mu.Lock()
		defer mu.Unlock()
		r.add(u, good, err)
	}
	err := s.follow(ctx, cursors{}, func(uses []Use) { each(uses, check) })
	r.sort()
	return r, err
}

func (r *Report) sort() {
	slices.SortFunc(r.Problems, func(a, b Problem) int { return cmp.Compare(a.Record, b.Record) })
}

func (r *Report) add(u Use, good bool, err error) {
	r.Files++
	r.Bytes += u.Size
	switch {
	case errors.Is(err, ErrLost):
		r.Lost++
	case err != nil:
		r.Missing++
	case !good:
		r.Repaired++
	}
	if err != nil && len(r.Problems) < MaxProblems {
		r.Problems = append(r.Problems, Problem{Use: u, Lost: errors.Is(err, ErrLost), Error: err.Error()})
	}
}
