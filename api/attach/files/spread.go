package files

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"quinto/fsm"
)

const (
	// smallBytes is the size up to which a file travels in the request to hold it, which saves a
	// round trip, and is verified before its first byte is served.
	smallBytes = 64 << 10
	// maxAsking limits the requests to hold a file that wait for one member. A member that hangs
	// gets no more, and fetches the files later.
	maxAsking = 256
	// maxRefusals is how often a member is asked for a file although it fails.
	maxRefusals = 3

	answerTime = 2 * time.Second        // after which a node says how far it is
	callTime   = 5 * time.Second        // for an answer, and for the leader's count of one file
	patience   = 10 * time.Second       // for a member that makes no progress
	askPause   = 100 * time.Millisecond // before a member is asked again
)

func (s *Store) holders() (voters, others []string) {
	if s.o.Cluster == nil {
		return []string{s.name}, nil
	}
	return s.o.Cluster.MemberNames()
}

// Spread asks all members to hold f, and returns when a majority of the voters has synced it. It
// waits for as long as they make progress. Errors: ErrUnavailable, fsm.ErrNoSpace, ErrName.
func (s *Store) Spread(ctx context.Context, f File) error {
	if s.o.Bucket != nil {
		return s.lift(ctx, f)
	}
	voters, others := s.holders()
	m := message{messageType: askHold, file: f, from: s.name}
	if f.Size <= smallBytes && len(voters)+len(others) > 1 {
		m.data, _ = s.readSmall(f) // without them, the others look for the file
	}
	return s.count(ctx, m, voters, others, nil)
}

// Confirm counts, on the leader, that a majority of the voters holds each of the files. Every
// proposal that makes the state name a file needs it. Call release when the proposal has returned,
// or none is made. Changes of members wait for that, so do nothing slow in between, and no second
// Confirm. Errors: fsm.ErrNotLeader, fsm.ErrTimeOver and those of Spread.
func (s *Store) Confirm(ctx context.Context, files ...File) (release func(), err error) {
	voters, release := []string{s.name}, func() {}
	var lost <-chan struct{}
	if s.o.Cluster != nil && len(files) > 0 {
		if _, err := s.own(ctx, tokenEvery); err != nil { // before a file that no copy of the state knows
			return nil, err
		}
		if voters, lost, release, err = s.o.Cluster.LockVoters(ctx); err != nil {
			return nil, err
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(workers)
	for _, f := range files {
		g.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, callTime)
			defer cancel()
			if s.o.Bucket != nil {
				return s.confirmInBucket(ctx, f)
			}
			return s.count(ctx, message{messageType: askHold, file: f, from: s.name}, voters, nil, lost)
		})
	}
	if err := g.Wait(); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// count sends m to voters and others, until a majority of voters has said yes, or no longer can.
func (s *Store) count(ctx context.Context, m message, voters, others []string, lost <-chan struct{}) error {
	if err := m.file.check(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan error, len(voters))
	for i, member := range slices.Concat(voters, others) {
		if ctx.Err() != nil || !s.run(func() {
			if err := s.urge(ctx, member, m); i < len(voters) {
				answers <- err
			}
		}) {
			return ErrUnavailable
		}
	}
	need := len(voters)/2 + 1
	failure := ErrUnavailable
	for open := len(voters); need > 0; open-- {
		if open < need {
			return failure
		}
		select {
		case err := <-answers:
			if err == nil {
				need--
			} else if !errors.Is(failure, fsm.ErrNoSpace) {
				failure = err
			}
		case <-lost:
			return fsm.ErrNotLeader
		case <-ctx.Done():
			return failure
		}
	}
	return nil
}

// urge asks a member to hold a file until it does. The first request outlives ctx, so that the
// slowest member gets the file too.
func (s *Store) urge(ctx context.Context, member string, m message) error {
	p := s.peer(member)
	at, moved, refusals := int64(0), time.Now(), 0
	for {
		a := message{messageType: sayNotYet}
		if p.asking.Add(1) <= maxAsking {
			a = s.call(s.ctx, member, m)
		}
		p.asking.Add(-1)
		switch {
		case a.messageType == sayYes:
			return nil
		case a.messageType == sayNoSpace:
			return fmt.Errorf("%w: for the file on %s", fsm.ErrNoSpace, member)
		case a.messageType != sayNotYet:
			refusals++
		case a.at > at:
			at, moved = a.at, time.Now()
		}
		if refusals == maxRefusals || time.Since(moved) > patience || !pause(ctx, askPause) {
			return fmt.Errorf("%w: %s has %d of %d bytes: %s", ErrUnavailable, member, at, m.file.Size, a.data)
		}
	}
}

// hold answers askHold. It says yes only for a file that is synced and in partHeld at a moment
// during the call: the sweep relies on that.
func (s *Store) hold(ctx context.Context, m message) message {
	if s.folder.hold(m.file, true) {
		return outcome(nil)
	}
	c := s.copy(m)
	if c == nil {
		return message{messageType: sayNotYet}
	}
	select {
	case <-c.done:
		if c.err != nil || s.folder.hold(m.file, false) {
			return outcome(c.err)
		}
	case <-time.After(answerTime):
	case <-ctx.Done():
	}
	return message{messageType: sayNotYet, at: c.arrived.Load()}
}
