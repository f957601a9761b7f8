package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"quinto/cluster/membership"
)

const (
	changeLimit = 40 * time.Second // for a change of the members, which may have to outlast all other faults
	changeTry   = 4 * time.Second  // for one request to change them
	stepLimit   = 2 * time.Second  // for a step of foundDisk that other faults may prevent
)

var errNoLeader = errors.New("there is no leader")

// foundDisk replaces a node's folder by an empty one under the same name. Later the old folder is
// started again at its address, in the place of its successor. It has a member's name and log, but
// its vote and its acknowledgements must not count.
func foundDisk(s *strike) (string, func()) {
	free := slices.DeleteFunc(s.free(), func(m *machine) bool { return m.joining })
	if len(free) == 0 || !s.w.lose(free[0].name) {
		return "", nil
	}
	m := s.hold(free[:1])[0]
	m.crash()
	if s.rand.IntN(2) == 0 {
		s.slowFlushes()
	}
	old, err := m.takeFolder()
	if err == nil {
		err = s.w.succeed(m)
	}
	if err != nil {
		s.w.fail(fmt.Errorf("%s is not replaced: %w", m.name, err))
		return "", nil
	}
	m.heir.Store(true)
	down := s.makeRoom(m)
	// Its own first call tells it of its removal. Until then it answers like a member.
	old.mute.Store(s.rand.IntN(4) > 0)
	s.w.say("the old folder of %s starts; it can call others: %t", m.name, !old.mute.Load())
	s.w.boot(old)
	s.w.awaitAck() // with a majority down, there must be none
	return fmt.Sprintf("%s, while %s are down", m.name, names(append(down, m))), func() {
		for _, other := range down {
			s.w.boot(other)
		}
		old.mute.Store(false)
		s.w.await(stepLimit, func() bool { return old.running() == nil })
		old.retire()
		s.w.boot(m)
	}
}

// slowFlushes delays the flushes of the followers. A node flushes a removal within 200 ms, so
// otherwise a power cut would rarely leave it only in the log.
func (s *strike) slowFlushes() {
	leader, until := s.w.leader(), time.Now().Add(stepLimit)
	for _, m := range s.free() {
		if m != leader {
			m.disk.set(func(d *disk) { d.slow = until })
		}
	}
}

// takeFolder gives the stopped machine a new disk. It returns a machine with the same name and
// addresses that has the old one, and is no member.
func (m *machine) takeFolder() (*machine, error) {
	m.mu.Lock()
	old := &machine{w: m.w, name: m.name, addr: m.addr, gossip: m.gossip, public: m.public, disk: m.disk, factor: m.factor, drift: m.drift, folder: "old-"}
	old.skew.Store(m.skew.Load())
	err := os.Rename(m.dir(), old.dir())
	m.mu.Unlock()
	m.wipe()
	return old, err
}

// succeed does what an operator in a hurry does for m, whose disk is new: he frees its name, starts
// it, and gives it a vote.
func (w *world) succeed(m *machine) error {
	if err := w.change(membership.ActionReplace, m); err != nil {
		return err
	}
	w.say("%s is replaced, and starts with an empty folder", m.name)
	w.boot(m)
	return w.change(membership.ActionPromote, m)
}

// change asks the leader for a change of m until it is made.
func (w *world) change(action membership.Action, m *machine) error {
	err := errNoLeader
	w.await(changeLimit, func() bool {
		if l := w.leader(); l != nil {
			if p := l.running(); p != nil {
				ctx, cancel := context.WithTimeout(w.ctx, changeTry)
				defer cancel()
				_, err = p.node.Cluster().ChangeMember(ctx, membership.Change{Action: action, Name: m.name}, nil)
			}
		}
		return err == nil
	})
	return err
}

// makeRoom cuts the power of the successor m, and returns the others that are down with it: none,
// the leader, or all that have the last writes. In the last case the rest had a power cut before
// these writes, and would be a majority with the old folder.
func (s *strike) makeRoom(m *machine) (down []*machine) {
	s.e.Leader = true
	others := slices.DeleteFunc(s.free(), func(m *machine) bool { return m.replica })
	switch s.rand.IntN(4) {
	case 0:
	case 1:
		down = s.hold(others[:min(1, len(others))])
	default:
		split := len(s.hold(others)) / 2
		behind := others[split:]
		down = others[:split:split]
		for _, b := range behind {
			s.w.await(stepLimit, func() bool { return b.knowsVoter(m.name) }) // or it asks for no vote there
			b.crash()
			defer s.w.boot(b)
		}
		s.w.say("%s lose power, and miss the next writes", names(behind))
		s.w.awaitAck()
		s.w.wait(time.Duration(s.rand.IntN(100)) * time.Millisecond)
	}
	for _, d := range down {
		d.crash()
	}
	m.crash()
	return down
}

// knowsVoter reports whether the node runs, and has a configuration in which name votes.
func (m *machine) knowsVoter(name string) bool {
	p := m.running()
	if p == nil {
		return false
	}
	voters, _ := p.node.Cluster().MemberNames()
	return slices.Contains(voters, name)
}

// awaitAck waits for the next acknowledged write, but no longer than stepLimit.
func (w *world) awaitAck() {
	since := w.load.Now()
	w.await(stepLimit, func() bool { return w.lastAck() > since })
}
