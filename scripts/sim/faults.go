package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"quinto/cluster/membership"
)

// kind is a kind of fault. do causes it. It returns a text with the nodes that were hit, or ""
// if there was none, and a function that ends the fault. If that is nil, the fault ends by
// itself.
type kind struct {
	name   string
	weight int
	hold   time.Duration // maximum duration in addition to the minimum
	do     func(s *strike) (whom string, heal func())
}

// strike is one event while it happens.
type strike struct {
	w    *world
	e    *event
	rand *rand.Rand
	held []*machine // machines that other faults must not use until this one ends
}

var kinds []kind

// This is in init because the table refers to functions that use it.
func init() {
	kinds = []kind{
		{"crash", 8, time.Second, crashSome(one)},
		{"crash-majority", 3, 700 * time.Millisecond, crashSome(majority)},
		{"crash-all", 3, 500 * time.Millisecond, crashSome(all)},
		{"crash-at-point", 6, time.Second, crashAtPoint},
		{"crash-behind", 5, time.Second, crashBehind},
		{"crash-in-sync", 4, time.Second, crashInSync},
		{"restart", 3, 400 * time.Millisecond, restart},
		{"pause", 5, time.Second, pause},
		{"isolate", 6, time.Second, isolate(true, true)},
		{"isolate-in", 4, time.Second, isolate(true, false)},
		{"isolate-out", 4, time.Second, isolate(false, true)},
		{"isolate-slowest", 2, time.Second, isolateSlowest},
		{"split", 5, time.Second, split},
		{"bridge", 4, time.Second, bridge},
		{"flap", 3, time.Second, flap},
		{"raft-only", 2, time.Second, plane(false)},
		{"gossip-only", 2, time.Second, plane(true)},
		{"slow-links", 4, time.Second, slowLinks},
		{"lossy-links", 4, time.Second, lossyLinks},
		{"cut-connections", 4, 100 * time.Millisecond, cutConnections},
		{"disk-hangs", 4, 1500 * time.Millisecond, diskFault(func(d *disk) func() { return d.hangs() })},
		{"disk-fails", 4, time.Second, diskFault(func(d *disk) func() {
			d.set(func(d *disk) { d.failing = true })
			return func() { d.set(func(d *disk) { d.failing = false }) }
		})},
		{"disk-full", 3, 1500 * time.Millisecond, diskFault(func(d *disk) func() {
			d.set(func(d *disk) { d.full = true })
			return func() { d.set(func(d *disk) { d.full = false }) }
		})},
		{"clock-jump", 5, time.Second, clockJump},
		{"transfer", 4, 100 * time.Millisecond, transfer},
		{"add-node", 4, time.Second, addNode},
		{"wiped-disk", 3, 500 * time.Millisecond, wipe},
		{"found-disk", 4, time.Second, foundDisk},
		{"remove-node", 4, 500 * time.Millisecond, removeNode},
	}
}

func kindNamed(name string) *kind {
	i := slices.IndexFunc(kinds, func(k kind) bool { return k.name == name })
	return &kinds[i] // plans only use existing names
}

// free returns the running machines that no other fault uses, in random order. The leader is
// first if the event is meant for it, and otherwise last.
func (s *strike) free() []*machine {
	var all []*machine
	leader := s.w.leader()
	for _, m := range s.w.members() {
		m.mu.Lock()
		if m.process != nil && !m.busy {
			all = append(all, m)
		}
		m.mu.Unlock()
	}
	s.rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	slices.SortStableFunc(all, func(a, b *machine) int {
		switch {
		case a == b || (a == leader) == (b == leader):
			return 0
		case (a == leader) == s.e.Leader:
			return -1
		}
		return 1
	})
	return all
}

// hold prevents other faults from using these machines until this one ends.
func (s *strike) hold(all []*machine) []*machine {
	for _, m := range all {
		m.mu.Lock()
		m.busy = true
		m.mu.Unlock()
	}
	s.held = append(s.held, all...)
	return all
}

func (s *strike) release() {
	for _, m := range s.held {
		m.mu.Lock()
		m.busy = false
		m.mu.Unlock()
	}
}

// target returns one machine, or nil if there is none.
func (s *strike) target() *machine {
	free := s.free()
	if len(free) == 0 {
		return nil
	}
	return s.hold(free[:1])[0]
}

func names(all []*machine) string {
	var b []string
	for _, m := range all {
		b = append(b, m.name)
	}
	return strings.Join(b, " ")
}

func one(int) int        { return 1 }
func majority(n int) int { return n/2 + 1 }
func all(n int) int      { return n }

func crashSome(count func(int) int) func(*strike) (string, func()) {
	return func(s *strike) (string, func()) {
		free := s.free()
		struck := s.hold(free[:min(len(free), count(s.w.plan.Nodes))])
		for _, m := range struck {
			m.crash()
		}
		return names(struck), func() {
			for _, m := range struck {
				s.w.boot(m)
			}
		}
	}
}

var localPoints = []string{"after_flush", "after_meta"}
var restorePoints = []string{"recv_start", "recv_done", "mid_unpack", "before_swap", "during_swap", "after_swap", "after_restore"}

// crashAtPoint makes a node crash while it makes its own snapshot.
func crashAtPoint(s *strike) (string, func()) {
	m := s.target()
	if m == nil {
		return "", nil
	}
	point := localPoints[s.rand.IntN(len(localPoints))]
	m.arm(point)
	return m.name + " at " + point, func() {
		m.arm("")
		s.w.boot(m)
	}
}

// arm sets the point at which the node will crash. "" means none.
func (m *machine) arm(point string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.crashAt = point
}

// crashBehind stops a node for so long that it needs a snapshot from the leader, and makes it
// crash while it receives that.
func crashBehind(s *strike) (string, func()) {
	s.e.Leader = false
	m := s.target()
	if m == nil {
		return "", nil
	}
	m.crash()
	point := restorePoints[s.rand.IntN(len(restorePoints))]
	return m.name + " at " + point, func() {
		s.w.await(2*time.Second, func() bool { return s.w.committed() > m.disk.last()+2*(snapshotAt+trailing) })
		m.arm(point)
		s.w.boot(m)
		s.w.await(2*time.Second, func() bool { return m.running() == nil })
		m.arm("")
		s.w.boot(m)
	}
}

// crashInSync cuts the leader's power while its disk is slow, and only a minority gets its entries.
// Then that minority is cut off instead, so that the next leader is one without them.
func crashInSync(s *strike) (string, func()) {
	s.e.Leader = true
	free := s.free()
	count := len(s.w.members())/2 + 1
	if len(free) < count {
		return "", nil
	}
	m, near := s.hold(free[:count])[0], free[1:count]
	apart := func(some []*machine) (lift func()) {
		among := func(name string) bool {
			return slices.ContainsFunc(some, func(m *machine) bool { return m.name == name })
		}
		return s.w.net.impose(func(r route) effect { return effect{cut: among(r.from) != among(r.to)} })
	}
	lift, release := apart(free[:count]), m.disk.hangs()
	s.w.wait(time.Duration(10+s.rand.IntN(60)) * time.Millisecond)
	m.crash()
	release()
	s.w.net.breakAll(func(r route) bool { return r.from == m.name || r.to == m.name }) // with what was on its way
	heal := apart(near)
	lift()
	s.w.boot(m)
	return fmt.Sprintf("%s, then %s are cut off", m.name, names(near)), heal
}

// last returns the index of the last entry in the log.
func (d *disk) last() uint64 {
	d.mu.Lock()
	f := d.log
	d.mu.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.last
}

func restart(s *strike) (string, func()) {
	m := s.target()
	if m == nil {
		return "", nil
	}
	if err := m.stop(); err != nil {
		s.w.say("%s stops with %v", m.name, err)
	}
	return m.name, func() { s.w.boot(m) }
}

func pause(s *strike) (string, func()) {
	m := s.target()
	if m == nil {
		return "", nil
	}
	return m.name, m.freeze()
}

func isolate(in, out bool) func(*strike) (string, func()) {
	return func(s *strike) (string, func()) {
		m := s.target()
		if m == nil {
			return "", nil
		}
		return m.name, m.cutOff(in, out)
	}
}

func (m *machine) cutOff(in, out bool) (heal func()) {
	return m.w.net.impose(func(r route) effect {
		return effect{cut: r.to != r.from && (in && r.to == m.name || out && r.from == m.name)}
	})
}

// isolateSlowest makes the node with the slowest timers the leader, and cuts it off. Only such a
// node still believes that it leads when another one does, and it seldom wins an election.
func isolateSlowest(s *strike) (string, func()) {
	free := slices.DeleteFunc(s.free(), func(m *machine) bool { return m.joining })
	if len(free) == 0 {
		return "", nil
	}
	m := slices.MaxFunc(free, func(a, b *machine) int { return cmp.Compare(a.factor, b.factor) })
	s.hold([]*machine{m})
	if l := s.w.leader(); l != nil && l != m {
		if p := l.running(); p != nil {
			ctx, cancel := context.WithTimeout(s.w.ctx, stepLimit)
			defer cancel()
			if _, err := p.node.Cluster().ChangeMember(ctx, membership.Change{Action: membership.ActionTransfer, Name: m.name}, nil); err != nil {
				s.w.say("%s may not lead: %v", m.name, err)
			}
		}
	}
	s.w.awaitAck()
	return m.name, m.cutOff(true, true)
}

// split separates the nodes into two groups.
func split(s *strike) (string, func()) {
	side := map[string]bool{}
	var a []string
	for _, m := range s.w.members() {
		if s.rand.IntN(2) == 0 {
			side[m.name] = true
			a = append(a, m.name)
		}
	}
	return fmt.Sprintf("%v from the others", a), s.w.net.impose(func(r route) effect { return effect{cut: side[r.from] != side[r.to]} })
}

// bridge separates the nodes into two groups, except for one node that reaches all.
func bridge(s *strike) (string, func()) {
	free := s.free()
	if len(free) < 3 {
		return "", nil
	}
	middle, side := free[0].name, map[string]bool{}
	for i, m := range free[1:] {
		side[m.name] = i%2 == 0
	}
	return "all but " + middle, s.w.net.impose(func(r route) effect {
		return effect{cut: r.from != middle && r.to != middle && side[r.from] != side[r.to]}
	})
}

// flap isolates a node repeatedly.
func flap(s *strike) (string, func()) {
	m := s.target()
	if m == nil {
		return "", nil
	}
	begin, period := time.Now(), time.Duration(60+s.rand.IntN(300))*time.Millisecond
	lift := s.w.net.impose(func(r route) effect {
		return effect{cut: (r.from == m.name || r.to == m.name) && time.Since(begin)/period%2 == 0}
	})
	end := make(chan struct{})
	go func() {
		tick := time.NewTicker(period)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				s.w.net.look()
			case <-end:
				return
			}
		}
	}()
	return m.name, func() { close(end); lift() }
}

// look makes all connections check again whether data may pass.
func (n *network) look() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stir()
}

// plane cuts only a node's gossip, or everything except its gossip.
func plane(gossip bool) func(*strike) (string, func()) {
	return func(s *strike) (string, func()) {
		m := s.target()
		if m == nil {
			return "", nil
		}
		return m.name, s.w.net.impose(func(r route) effect {
			return effect{cut: r.gossip == gossip && (r.from == m.name || r.to == m.name)}
		})
	}
}

func slowLinks(s *strike) (string, func()) {
	d := time.Duration(5+s.rand.IntN(80)) * time.Millisecond
	return "by " + d.String(), s.w.net.impose(func(route) effect { return effect{delay: d} })
}

func lossyLinks(s *strike) (string, func()) {
	loss := 0.02 + 0.3*s.rand.Float64()
	return fmt.Sprintf("%.0f %%", 100*loss), s.w.net.impose(func(route) effect { return effect{loss: loss} })
}

func cutConnections(s *strike) (string, func()) {
	share := s.rand.IntN(3)
	s.w.net.breakAll(func(r route) bool { return share == 0 || s.rand.IntN(share+1) == 0 })
	return "some", nil
}

func diskFault(begin func(*disk) func()) func(*strike) (string, func()) {
	return func(s *strike) (string, func()) {
		m := s.target()
		if m == nil {
			return "", nil
		}
		return m.name, begin(m.disk)
	}
}

// clockJump sets a clock wrong, sometimes by so much that the node must not lead.
func clockJump(s *strike) (string, func()) {
	m := s.target()
	if m == nil {
		return "", nil
	}
	by := []time.Duration{-time.Hour, -20 * time.Second, -time.Second, time.Second, 20 * time.Second, time.Hour}[s.rand.IntN(6)]
	m.skew.Add(int64(by))
	return fmt.Sprintf("%s by %s", m.name, by), func() { m.skew.Add(-int64(by)) }
}

func transfer(s *strike) (string, func()) {
	l := s.w.leader()
	if l == nil {
		return "", nil
	}
	p := l.running()
	if p == nil {
		return "", nil
	}
	go func() {
		if err := p.node.Cluster().TransferLeadership("the simulation"); err != nil {
			s.w.say("%s stays leader: %v", l.name, err)
		}
	}()
	return "from " + l.name, nil
}

// addNode makes a new node join, at most once per run.
func addNode(s *strike) (string, func()) {
	m := s.w.newcomer()
	if m == nil {
		return "", nil
	}
	s.w.boot(m)
	return m.name, nil
}

// wipe makes a node come back under its name with an empty disk. It has forgotten its votes. So
// it must be refused, or become a new member after the old one was removed.
func wipe(s *strike) (string, func()) {
	// A node that is not a member yet is new, whatever its disk contains.
	free := slices.DeleteFunc(s.free(), func(m *machine) bool { return m.joining })
	if len(free) == 0 || !s.w.lose(free[0].name) {
		return "", nil
	}
	m := s.hold(free[:1])[0]
	m.crash()
	m.wipe()
	s.w.boot(m)
	if s.w.plan.Replace {
		return m.name, func() {}
	}
	p := m.running()
	return m.name, func() {
		if p != nil {
			s.w.await(2*time.Second, func() bool { return p.node.Cluster().Err() != nil })
			if p.node.Cluster().Ready() == nil {
				s.w.fail(fmt.Errorf("%s was accepted with an empty disk", m.name))
			}
		}
		m.retire()
	}
}

// removeNode asks for the removal of a member, and stops the node after that, at most once per
// run.
func removeNode(s *strike) (string, func()) {
	free := s.free()
	if len(free) < 2 || len(s.w.members()) <= 3 && s.w.plan.Nodes > 3 || !s.w.lose(free[0].name) {
		return "", nil
	}
	m, by := s.hold(free[:1])[0], free[1]
	p := by.running()
	if p == nil {
		return "", nil
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(context.Background(), changeTry)
		defer cancel()
		_, err := p.node.Cluster().ChangeMember(ctx, membership.Change{Action: membership.ActionRemove, Name: m.name}, nil)
		s.w.say("removal of %s: %v", m.name, err)
		if err == nil {
			m.retire()
		}
	}()
	return m.name, func() { <-done }
}
