package audit

import (
	"net/netip"
	"time"
)

// window is the time over which a flood is summed up.
const window = time.Minute

// limits bound the lines of a class in one window.
type limits struct {
	alike int // of events with the same user, network, action and result
	lines int // of all events; there are at most twice as many sums, and one for each action, besides those of byObject
}

var (
	acceptedLimits = limits{alike: 100, lines: 1000}
	refusalLimits  = limits{alike: 10, lines: 100}
)

// sitePrefix is the size of the IPv6 network that one client usually has, in bits.
const sitePrefix = 64

// sums counts the events of one window.
type sums struct {
	most    limits
	written int
	by      map[sumKey]*sum
	objects map[string]int // by action: how many of by are for one object
}

// sumKey is what the events of a sum have in common.
type sumKey struct {
	user, network, action, result string
	object, detail                string // see byObject
	level                         int    // 1: without the network; 2: without the user too
}

type sum struct {
	written int
	event   *Event // nil: all have a line of their own
}

// add reports whether an event was added to a sum. Otherwise it needs a line.
func (s *sums) add(e *Event) bool {
	one, exact := s.find(e)
	if exact && one.written < s.most.alike && s.written < s.most.lines {
		one.written++
		s.written++
		return false
	}
	if one.event == nil {
		first := *e
		one.event = &first
	}
	all := one.event
	all.Count++
	all.Admin = all.Admin || e.Admin
	for _, field := range [][2]*string{{&all.User, &e.User}, {&all.Session, &e.Session}, {&all.Address, &e.Address}, {&all.Object, &e.Object}, {&all.Detail, &e.Detail}} {
		if *field[0] != *field[1] {
			*field[0] = various
		}
	}
	return true
}

// various is the value of a field in which the events of a sum differ.
const various = "*"

// find returns the sum for an event. If there are too many, it is one for all networks, so that it
// still shows whose account is attacked. Beyond that it is one for all users.
func (s *sums) find(e *Event) (one *sum, exact bool) {
	if s.by == nil {
		s.by, s.objects = map[sumKey]*sum{}, map[string]int{}
	}
	if one := s.byObject(e); one != nil {
		return one, true
	}
	key := sumKey{user: e.User, network: network(e.Address), action: e.Action, result: e.Result}
	if s.by[key] == nil && len(s.by) >= s.most.lines {
		key.level, key.network = 1, ""
	}
	if s.by[key] == nil && len(s.by) >= 2*s.most.lines {
		key.level, key.user = 2, ""
	}
	if s.by[key] == nil {
		s.by[key] = new(sum)
	}
	return s.by[key], key.level == 0
}

// byObject returns a sum of its own for what an administrator has done to one object, or nil. Each
// action has its own number of them. So noise about other objects, or of other actions, hides nothing.
func (s *sums) byObject(e *Event) *sum {
	if e.Class != moreAdmins || e.Result == Failed {
		return nil
	}
	key := sumKey{action: e.Action, result: e.Result, object: e.Object, detail: e.Detail}
	if s.by[key] == nil && s.objects[e.Action] < s.most.lines {
		s.by[key] = new(sum)
		s.objects[e.Action]++
	}
	return s.by[key]
}

func network(address string) string {
	if ip, err := netip.ParseAddr(address); err == nil && ip.Is6() {
		return netip.PrefixFrom(ip, sitePrefix).Masked().String()
	}
	return address
}

// end returns the sums, and begins the next window.
func (s *sums) end() (events []*Event) {
	for _, one := range s.by {
		if one.event != nil {
			events = append(events, one.event)
		}
	}
	s.by, s.written = nil, 0
	return events
}
